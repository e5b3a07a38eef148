// The local media devices, and the tracks of the lobby.
import { createAudioAnalyser, createLocalAudioTrack, createLocalVideoTrack, type LocalAudioTrack, type LocalVideoTrack, VideoPresets } from 'livekit-client';
import { cameraBackground } from './background.svelte';
import { DEVICE_KINDS, type DeviceRole, type Devices, noDevices } from './core/devices';
import { t } from './text';

export const hasMedia = (): boolean => typeof navigator.mediaDevices?.getUserMedia === 'function';

/** Without permission, the browser lists one device of each kind, without an id. */
export async function listDevices(): Promise<Devices> {
  const found = noDevices();
  if (!hasMedia()) return found;
  for (const { kind, deviceId, groupId, label } of await navigator.mediaDevices.enumerateDevices()) {
    if (deviceId) found[kind].push({ id: deviceId, group: groupId, label: label || `${t(DEVICE_KINDS[kind])} ${found[kind].length + 1}` });
    else found.hidden.push(kind);
  }
  // Firefox lists no speaker at all until a microphone is allowed.
  if (found.hidden.includes('audioinput') && found.audiooutput.length === 0) found.hidden.push('audiooutput');
  return found;
}

/** Calls `changed` when devices or their permissions change, until the returned function is called. */
export function onDevicesChanged(changed: () => void): () => void {
  const listening = new AbortController();
  const { signal } = listening;
  navigator.mediaDevices?.addEventListener('devicechange', changed, { signal });
  for (const name of ['camera', 'microphone'] as const) {
    // Older browsers reject these names.
    navigator.permissions?.query({ name }).then((status) => status.addEventListener('change', changed, { signal }), () => undefined);
  }
  return () => listening.abort();
}

/** Whether the browser will ask the user before it opens a camera or microphone. */
export async function needsPermission(role: DeviceRole): Promise<boolean> {
  try {
    return (await navigator.permissions.query({ name: role === 'videoinput' ? 'camera' : 'microphone' })).state === 'prompt';
  } catch {
    // Older browsers reject these names.
    return (await listDevices()).hidden.includes(role);
  }
}

export const canChooseSpeaker = (): boolean => 'setSinkId' in HTMLMediaElement.prototype;

function insecure(): Error {
  const error = new Error('no media devices');
  error.name = 'InsecureContext';
  return error;
}

export async function openCamera(deviceId: string | undefined): Promise<LocalVideoTrack> {
  if (!hasMedia()) throw insecure();
  return createLocalVideoTrack({ resolution: VideoPresets.h720.resolution, ...(deviceId ? { deviceId } : {}) });
}

/** Waits until the background that the user has selected is on a new track. Stops the track if that fails. */
export async function prepareCamera(track: LocalVideoTrack): Promise<void> {
  try {
    await cameraBackground.prepare(track);
  } catch (error) {
    track.stop();
    throw error;
  }
}

export async function openMicrophone(deviceId: string | undefined): Promise<LocalAudioTrack> {
  if (!hasMedia()) throw insecure();
  return createLocalAudioTrack(deviceId ? { deviceId } : {});
}

/** Calls `show` with a level of 0 to 1 ten times a second until the returned function is called. */
export function watchLevel(track: LocalAudioTrack, show: (level: number) => void): () => void {
  const analyser = createAudioAnalyser(track, { fftSize: 256, smoothingTimeConstant: 0.4, minDecibels: -90, maxDecibels: -30 });
  const timer = setInterval(() => show(Math.min(1, analyser.calculateVolume() * 1.6)), 100);
  return () => {
    clearInterval(timer);
    void analyser.cleanup();
  };
}

/** Plays a short tone on the selected speaker. */
export async function playTestTone(deviceId: string | undefined): Promise<void> {
  const context = new AudioContext();
  const tone = new OscillatorNode(context, { frequency: 523 });
  const volume = new GainNode(context, { gain: 0 });
  const out = new MediaStreamAudioDestinationNode(context);
  tone.connect(volume).connect(out);
  volume.gain.setTargetAtTime(0.15, context.currentTime, 0.02);
  volume.gain.setTargetAtTime(0, context.currentTime + 0.35, 0.08);
  const element = new Audio();
  element.srcObject = out.stream;
  if (deviceId && canChooseSpeaker()) await element.setSinkId(deviceId);
  tone.addEventListener('ended', () => {
    element.srcObject = null;
    void context.close();
  });
  await element.play();
  tone.start();
  tone.stop(context.currentTime + 0.8);
}

/** Length of the recording in the microphone test, milliseconds. */
const ECHO_MS = 3000;

/** Records the microphone for some seconds, then plays the recording on the selected speaker. */
export async function playEcho(track: LocalAudioTrack, deviceId: string | undefined, playing: () => void): Promise<void> {
  const recorder = new MediaRecorder(new MediaStream([track.mediaStreamTrack]));
  const parts: Blob[] = [];
  recorder.addEventListener('dataavailable', ({ data }) => parts.push(data));
  const stopped = new Promise((resolve) => recorder.addEventListener('stop', resolve, { once: true }));
  recorder.start();
  setTimeout(() => recorder.state === 'recording' && recorder.stop(), ECHO_MS);
  await stopped;
  const address = URL.createObjectURL(new Blob(parts, { type: recorder.mimeType }));
  const element = new Audio(address);
  try {
    if (deviceId && canChooseSpeaker()) await element.setSinkId(deviceId);
    playing();
    const ended = new Promise((resolve) => {
      element.addEventListener('ended', resolve, { once: true });
      // The element reports no end if the speaker is disconnected meanwhile.
      setTimeout(resolve, 2 * ECHO_MS);
    });
    await element.play();
    await ended;
  } finally {
    URL.revokeObjectURL(address);
  }
}
