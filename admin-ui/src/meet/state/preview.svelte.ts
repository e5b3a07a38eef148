// The user's camera and microphone before the meeting.
import type { LocalAudioTrack, LocalTrack, LocalVideoTrack } from 'livekit-client';
import { SvelteMap, SvelteSet } from 'svelte/reactivity';
import { recall } from '../../shared/store';
import { cameraBackground } from '../background.svelte';
import { DEVICE_ROLES, type DeviceRole } from '../core/devices';
import type { DeviceKind } from '../core/problems';
import { hasMedia, needsPermission, openCamera, openMicrophone, prepareCamera } from '../devices';
import { DeviceWatch } from './device-watch.svelte';

const nameOf = (failure: unknown): string => (failure instanceof Error ? failure.name : '');

export class Preview {
  camera = $state.raw<LocalVideoTrack>();
  microphone = $state.raw<LocalAudioTrack>();
  wantsCamera = $state(false);
  wantsMic = $state(false);
  readonly devices = new DeviceWatch({
    inUse: role => this.trackOf(role)?.getSourceTrackSettings().deviceId ?? this.chosen[role] ?? 'default',
    isOn: role => this.trackOf(role) !== undefined,
    release: role => {
      delete this.chosen[role];
      void this.set(role, false);
    },
    select: async (role, id) => {
      this.chosen[role] = id;
      if (role === 'videoinput' ? this.wantsCamera : this.wantsMic) await this.set(role, true);
    },
    turnOn: role => this.set(role, true),
  });
  /** Ids of the devices that the user has selected. */
  readonly chosen = $state<Partial<Record<DeviceRole, string>>>({});
  /** The name of the error with which each device has failed. */
  readonly failures = new SvelteMap<DeviceKind, string>();
  /** The devices about which the browser is asking the user. */
  readonly prompts = new SvelteSet<DeviceRole>();
  /** Resolves when the background effect on an open camera works. */
  private cameraReady: Promise<unknown> = Promise.resolve();
  private isClosed = false;

  constructor(mic: boolean, camera: boolean) {
    [this.wantsMic, this.wantsCamera] = [mic, camera];
    for (const role of DEVICE_ROLES) {
      const stored = recall(`device.${role}`);
      if (stored) this.chosen[role] = stored;
    }
    cameraBackground.ended = failure => void this.setCamera(false).then(() => this.failures.set('camera', failure));
  }

  /** Opens the selected devices; resolves when each is open or has failed. */
  async start(): Promise<void> {
    await Promise.all([this.setMic(this.wantsMic), this.setCamera(this.wantsCamera)]);
    if (!hasMedia()) for (const kind of ['camera', 'microphone'] as const) this.failures.set(kind, 'InsecureContext');
    await this.devices.list();
  }

  async setCamera(on: boolean): Promise<void> {
    this.wantsCamera = on;
    this.camera?.stop();
    this.camera = undefined;
    this.failures.delete('camera');
    if (!on) return;
    try {
      const track = await this.open('videoinput', openCamera);
      this.cameraReady = prepareCamera(track).then(() => (this.isClosed || !this.wantsCamera || this.camera ? track.stop() : (this.camera = track)));
      await this.cameraReady;
    } catch (failure) {
      this.wantsCamera = false;
      this.failures.set('camera', nameOf(failure));
    }
    await this.devices.list();
  }

  async setMic(on: boolean): Promise<void> {
    this.wantsMic = on;
    this.microphone?.stop();
    this.microphone = undefined;
    this.failures.delete('microphone');
    if (!on) return;
    try {
      const track = await this.open('audioinput', openMicrophone);
      if (this.isClosed || !this.wantsMic || this.microphone) track.stop();
      else this.microphone = track;
    } catch (failure) {
      this.wantsMic = false;
      this.failures.set('microphone', nameOf(failure));
    }
    await this.devices.list();
  }

  /** Resolves when a camera that is being opened has its background. */
  async ready(): Promise<void> {
    await this.cameraReady.catch(() => undefined);
  }

  /** Returns the open tracks, which belong to the caller from now on. */
  handOver(): LocalTrack[] {
    this.isClosed = true;
    return [this.microphone, this.camera].filter(track => track !== undefined);
  }

  private trackOf(role: DeviceRole): LocalTrack | undefined {
    return { audioinput: this.microphone, videoinput: this.camera, audiooutput: undefined }[role];
  }

  private async set(role: DeviceRole, on: boolean): Promise<void> {
    if (role === 'videoinput') await this.setCamera(on);
    if (role === 'audioinput') await this.setMic(on);
  }

  /** Falls back to the default device if the selected one is no longer connected. */
  private async open<T extends LocalTrack>(role: DeviceRole, open: (id: string | undefined) => Promise<T>): Promise<T> {
    const id = this.chosen[role];
    this.devices.losses.delete(role);
    let isOpening = true;
    void needsPermission(role).then(asks => asks && isOpening && this.prompts.add(role));
    const opening = open(id).catch((failure: unknown) => {
      if (!id || nameOf(failure) !== 'OverconstrainedError') throw failure;
      delete this.chosen[role];
      return open(undefined);
    });
    const track = await opening.finally(() => {
      isOpening = false;
      this.prompts.delete(role);
    });
    return track.on('ended', () => this.isClosed || this.devices.ended(role));
  }
}
