// Shows a meeting in a frame of your page and controls it: docs/meeting-api.md#embedding. A module without dependencies; it also defines
// the global `StarlingMeeting`.

const NODE = new URL('..', import.meta.url);
/** What the frame may use of the browser, besides what every page may. */
const PERMISSIONS =
  'camera; microphone; display-capture; autoplay; fullscreen; clipboard-write; speaker-selection; on-device-speech-recognition; screen-wake-lock';
/** Time that the page has to start once the browser has loaded the frame, milliseconds. */
const START_MS = 10_000;

export class StarlingMeeting extends EventTarget {
  #frame = document.createElement('iframe');
  #calls = new Map();
  #lastCall = 0;
  #ready;
  #receive;

  /** `theme`, `language` and `hide` are as in the methods of these names. */
  constructor(container, { theme, language, hide } = {}) {
    if (!(container instanceof Element)) throw new TypeError('StarlingMeeting: the first argument is not an element of the page');
    super();
    const parts = [hide ?? []].flat();
    const query = new URLSearchParams({ embed: '1', theme: theme ?? '', lang: language ?? '', hide: parts.join(',') });
    const page = new URL(`meet?${query}`, NODE);
    this.#ready = new Promise((resolve, reject) => {
      this.addEventListener('ready', resolve, { once: true });
      const why = `${page.origin} did not show the meeting page. meetings.embed_origins of the node has to contain ${location.origin}`;
      const late = () => setTimeout(() => reject(new Error(why)), START_MS);
      this.#frame.addEventListener('load', late, { once: true });
    });
    this.#receive = ({ source, origin, data }) => {
      if (source === this.#frame.contentWindow && origin === page.origin) this.#take(data);
    };
    addEventListener('message', this.#receive);
    this.#frame.allow = PERMISSIONS;
    this.#frame.title = 'Meeting';
    this.#frame.style.cssText = 'width: 100%; height: 100%; border: 0';
    this.#frame.src = page.href;
    container.append(this.#frame);
    // The page has them in its address already. The commands report those that are wrong.
    const report = (error) => this.#emit('error', { message: error.message });
    this.#ready.then(() => {
      if (theme) this.setTheme(theme).catch(report);
      if (language) this.setLanguage(language).catch(report);
      if (parts.length) this.hide(parts).catch(report);
    }, report);
  }

  /** The `<iframe>`. */
  get frame() {
    return this.#frame;
  }

  /** Joins with `room`, `name` and `token`; resolves when the user is in the meeting. */
  join(options = {}) {
    return this.#call('join', options);
  }

  leave() {
    return this.#call('leave');
  }

  setMicrophone(on) {
    return this.#call('microphone', on);
  }

  setCamera(on) {
    return this.#call('camera', on);
  }

  /** Call it in the listener of a click: browsers share a screen only after one. */
  setScreen(on) {
    return this.#call('screen', on);
  }

  setTheme(theme) {
    return this.#call('theme', theme);
  }

  setLanguage(language) {
    return this.#call('language', language);
  }

  /** Hides these parts of the page, and shows all others. */
  hide(parts) {
    return this.#call('hide', [parts].flat());
  }

  /** Leaves the meeting and removes the frame. */
  close() {
    removeEventListener('message', this.#receive);
    this.#frame.remove();
    for (const { reject } of this.#calls.values()) reject(new Error('the meeting was closed'));
    this.#calls.clear();
  }

  async #call(name, value) {
    await this.#ready;
    // The click that allows sharing a screen is valid in this page only. `delegate` passes it on.
    const delegate = name === 'screen' && value === true && navigator.userActivation?.isActive ? { delegate: 'display-capture' } : {};
    const id = (this.#lastCall += 1);
    return new Promise((resolve, reject) => {
      this.#calls.set(id, { resolve, reject });
      this.#frame.contentWindow.postMessage({ starling: 'command', id, name, value }, { targetOrigin: NODE.origin, ...delegate });
    });
  }

  #take(message) {
    if (message?.starling === 'event' && typeof message.name === 'string') this.#emit(message.name, message.detail);
    if (message?.starling !== 'result') return;
    const call = this.#calls.get(message.id);
    this.#calls.delete(message.id);
    if (message.error) call?.reject(new Error(message.error));
    else call?.resolve();
  }

  #emit(name, detail) {
    this.dispatchEvent(new CustomEvent(name, { detail }));
  }
}

globalThis.StarlingMeeting = StarlingMeeting;
