// Devices that a story can unplug. Chromium's fake devices are always connected and allowed.

/** Runs in a page: lists a USB and a built-in device of each kind, and controls them through `window.hardware`. */
export function pluggableDevices() {
  const media = navigator.mediaDevices;
  // The gallery starts at about:blank.
  if (!media) return;
  const capture = media.getUserMedia.bind(media);
  const all = Object.entries({ audioinput: 'microphone', videoinput: 'camera', audiooutput: 'speaker' }).flatMap(([kind, noun]) =>
    [`USB ${noun}`, `Built-in ${noun}`].map(label => ({ kind, label, deviceId: label, groupId: label, isPlugged: true })),
  );
  const tracks = [];
  const live = () => tracks.filter(({ track }) => track.readyState === 'live');
  let isAllowed = true;

  media.enumerateDevices = async () =>
    all.filter(({ isPlugged }) => isPlugged).map(device => (isAllowed ? device : { kind: device.kind, deviceId: '', label: '' }));
  media.getUserMedia = async ({ audio, video }) => {
    if (!isAllowed) throw new DOMException('blocked', 'NotAllowedError');
    const wanted = (audio || video).deviceId;
    const choices = all.filter(({ kind, isPlugged }) => isPlugged && kind === (audio ? 'audioinput' : 'videoinput'));
    const device =
      choices.find(({ deviceId }) => deviceId === (wanted?.exact ?? wanted?.ideal ?? wanted)) ?? (wanted?.exact ? undefined : choices[0]);
    if (!device) throw new DOMException('unplugged', choices.length ? 'OverconstrainedError' : 'NotFoundError');
    const stream = await capture(audio ? { audio: true } : { video: { width: 320, height: 180 } });
    const [track] = stream.getTracks();
    const settings = { ...track.getSettings(), deviceId: device.deviceId };
    Object.assign(track, { getSettings: () => settings, applyConstraints: async () => {} });
    tracks.push({ track, device });
    return stream;
  };
  HTMLMediaElement.prototype.setSinkId = async id => {
    window.hardware.speaker = id;
  };

  function changed() {
    for (const { track } of live().filter(({ device }) => !isAllowed || !device.isPlugged)) {
      track.stop();
      track.dispatchEvent(new Event('ended'));
    }
    media.dispatchEvent(new Event('devicechange'));
  }

  window.hardware = {
    capturing: () =>
      live()
        .map(({ device }) => device.label)
        .sort()
        .join(),
    plug(label, isPlugged) {
      all.find(device => device.label === label).isPlugged = isPlugged;
      changed();
    },
    allow(allowed) {
      isAllowed = allowed;
      changed();
    },
  };
}

export const plugIn = (page, label) => page.evaluate(label => window.hardware.plug(label, true), label);
export const unplug = (page, label) => page.evaluate(label => window.hardware.plug(label, false), label);
export const allowDevices = (page, allowed) => page.evaluate(allowed => window.hardware.allow(allowed), allowed);

/** Runs in a page: the camera is small, so that several pages can encode at once. */
export function smallCamera() {
  const media = navigator.mediaDevices;
  if (!media) return;
  const capture = media.getUserMedia.bind(media);
  media.getUserMedia = ({ audio, video }) => capture({ audio, video: video && { width: 320, height: 180, frameRate: 10 } });
}

/** Runs in a page: the microphone has no audio processing, which takes about 5 % of a core. */
function plainMicrophone() {
  const media = navigator.mediaDevices;
  if (!media) return;
  const capture = media.getUserMedia.bind(media);
  const plain = { echoCancellation: false, noiseSuppression: false, autoGainControl: false };
  media.getUserMedia = ({ audio, video }) => capture({ audio: audio && plain, video });
}

/** A page's `init` for long stories, whose media otherwise leave little of two cores to the pages' scripts. */
export const CHEAP_DEVICES = `(${smallCamera})(); (${plainMicrophone})()`;

/** A browser whose speech recognition returns what the story says: `window.hear(text, isFinal)`. */
export function speechRecognition() {
  let current;
  window.SpeechRecognition = class extends EventTarget {
    #isLocal = false;
    static available = async ({ processLocally }) => (processLocally ? 'available' : 'unavailable');
    get processLocally() {
      return this.#isLocal;
    }
    set processLocally(isLocal) {
      this.#isLocal = isLocal;
    }
    start(track) {
      if (this.#isLocal && track.kind === 'audio') current = this;
    }
    abort() {
      current = undefined;
    }
  };
  window.isListening = () => current !== undefined;
  window.hear = (transcript, isFinal) => {
    const event = Object.assign(new Event('result'), { resultIndex: 0, results: [Object.assign([{ transcript }], { isFinal })] });
    current.dispatchEvent(event);
  };
}
