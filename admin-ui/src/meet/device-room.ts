// A LiveKit room that leaves the replacement of a lost device to the user. The client alone would continue with any other camera or
// microphone, which may capture what the user never meant to send.
import { Room, RoomEvent, type RoomOptions, Track, TrackEvent } from 'livekit-client';
import type { DeviceRole } from './core/devices';
import { listDevices } from './devices';

export class DeviceRoom extends Room {
  constructor(options: RoomOptions, ended: (role: DeviceRole) => void) {
    super(options);
    this.on(RoomEvent.LocalTrackPublished, ({ source, track }) => {
      if (source !== Track.Source.Microphone && source !== Track.Source.Camera) return;
      // The client's listener restarts the track with the default device.
      track?.removeAllListeners(TrackEvent.Ended).on(TrackEvent.Ended, () => ended(source === Track.Source.Camera ? 'videoinput' : 'audioinput'));
    });
  }

  /** The client calls this when the devices change. It may follow the system to a new headset, but may not replace a lost device. */
  override async switchActiveDevice(role: DeviceRole, id: string): Promise<boolean> {
    const isConnected = (await listDevices())[role].some(device => device.id === this.getActiveDevice(role));
    return role !== 'videoinput' && isConnected && super.switchActiveDevice(role, id);
  }

  async chooseDevice(role: DeviceRole, id: string): Promise<void> {
    await super.switchActiveDevice(role, id);
    // The client omits this if the device is off while a screen is shared.
    this.localParticipant.activeDeviceMap.set(role, id);
  }

  async releaseDevice(role: DeviceRole): Promise<void> {
    if (role === 'audiooutput') {
      const [speaker] = (await listDevices()).audiooutput;
      return speaker && this.chooseDevice(role, speaker.id);
    }
    const track = this.localParticipant.getTrackPublication(role === 'videoinput' ? Track.Source.Camera : Track.Source.Microphone)?.track;
    // The next track prefers the same device, and accepts another one.
    const defaults = role === 'videoinput' ? this.options.videoCaptureDefaults : this.options.audioCaptureDefaults;
    if (defaults) defaults.deviceId = this.getActiveDevice(role);
    if (!track || track.isStopped) return;
    track.stop();
    await this.localParticipant.unpublishTrack(track);
  }
}
