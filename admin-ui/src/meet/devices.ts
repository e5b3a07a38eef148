// The local media devices, and the tracks of the lobby.
import { createAudioAnalyser, createLocalAudioTrack, createLocalVideoTrack, type LocalAudioTrack, type LocalVideoTrack, VideoPresets } from 'livekit-client';
import { cameraBackground } from './background.svelte';
import type { DeviceRole } from './session';
import { t } from './text';

export interface Device {
  readonly id: string;
  readonly label: string;
}

export type Devices = Record<DeviceRole, Device[]>;

const ROLE_LABEL = { audioinput: 'microphone', videoinput: 'camera', audiooutput: 'speaker' } as const;

export const hasMedia = (): boolean => typeof navigator.mediaDevices?.getUserMedia === 'function';

/** Without permission the browser hides device ids; devices without an id are left out. */
export async function listDevices(): Promise<Devices> {
  const found: Devices = { audioinput: [], videoinput: [], audiooutput: [] };
  if (!hasMedia()) return found;
  for (const device of await navigator.mediaDevices.enumerateDevices()) {
    const list = found[device.kind];
    if (device.deviceId) list.push({ id: device.deviceId, label: device.label || `${t(ROLE_LABEL[device.kind])} ${list.length + 1}` });
  }
  return found;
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
