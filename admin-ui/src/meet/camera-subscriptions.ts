// Receives the cameras that the page shows. Each subscription adds a section to every offer of the browser, so a room with hundreds
// of cameras cannot be subscribed as a whole.
import { type RemoteTrackPublication, type Room, RoomEvent, Track, TrackPublication } from 'livekit-client';

/** Cameras that the server sends without being asked. In a room with no more than these, the page asks for none. */
const AUTOMATIC_CAMERAS = 25;
/** Hidden cameras that stay subscribed, so that the previous page of tiles appears at once. */
const HIDDEN_CAMERAS_KEPT = 25;
/** Time for which changes of tiles are collected, milliseconds. */
const SETTLE_MS = 50;

/** The server's URL with the number of cameras that it sends by itself. */
export function withCameraLimit(url: string): string {
  const address = new URL(url, location.href);
  address.searchParams.set('auto_subscribe_cameras', String(AUTOMATIC_CAMERAS));
  return address.href;
}

export class CameraSubscriptions {
  /** The elements that show each camera. */
  private readonly elements = new WeakMap<TrackPublication, Set<HTMLVideoElement>>();
  private readonly hiddenAt = new WeakMap<TrackPublication, number>();
  /** The page asks once for a camera, so that it does not undo an application's decision to end the subscription. */
  private readonly requested = new WeakSet<TrackPublication>();
  /** The room has had more cameras than the server sends by itself. */
  private isLarge = false;
  private timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly room: Room,
    private readonly changed: () => void,
  ) {
    for (const event of [
      RoomEvent.Connected,
      RoomEvent.Moved,
      RoomEvent.ParticipantConnected,
      RoomEvent.TrackPublished,
      RoomEvent.TrackSubscribed,
    ] as const) {
      room.on(event, () => this.reviseSoon());
    }
    room.on(RoomEvent.Reconnected, () => {
      // Requests may have been lost with the connection.
      for (const camera of this.cameras()) if (!camera.track) this.requested.delete(camera);
      this.reviseSoon();
    });
  }

  /** Whether a camera without a track gets one when it is shown. */
  comesOnRequest(camera: TrackPublication): boolean {
    return this.isLarge && !camera.isLocal && (camera as RemoteTrackPublication).permissionStatus === TrackPublication.PermissionStatus.Allowed;
  }

  show(camera: TrackPublication, element: HTMLVideoElement): void {
    this.elements.set(camera, (this.elements.get(camera) ?? new Set<HTMLVideoElement>()).add(element));
    this.reviseSoon();
  }

  hide(camera: TrackPublication, element: HTMLVideoElement): void {
    this.elements.get(camera)?.delete(element);
    this.hiddenAt.set(camera, performance.now());
    this.reviseSoon();
  }

  private cameras(): RemoteTrackPublication[] {
    const videos = [...this.room.remoteParticipants.values()].flatMap(participant => [...participant.videoTrackPublications.values()]);
    return videos.filter(({ source }) => source !== Track.Source.ScreenShare);
  }

  private isShown(camera: TrackPublication): boolean {
    return (this.elements.get(camera)?.size ?? 0) > 0;
  }

  private reviseSoon(): void {
    this.timer ??= setTimeout(() => this.revise(), SETTLE_MS);
  }

  private revise(): void {
    this.timer = undefined;
    const cameras = this.cameras();
    if (!this.isLarge) {
      if (cameras.length <= AUTOMATIC_CAMERAS) return;
      this.isLarge = true;
      this.changed();
    }

    for (const camera of cameras) {
      if (!this.isShown(camera) || this.requested.has(camera)) continue;
      this.requested.add(camera);
      camera.setSubscribed(true);
    }

    const hidden = cameras.filter(camera => !this.isShown(camera) && (camera.isSubscribed || this.requested.has(camera)));
    hidden.sort((one, other) => (this.hiddenAt.get(other) ?? 0) - (this.hiddenAt.get(one) ?? 0));
    for (const camera of hidden.slice(HIDDEN_CAMERAS_KEPT)) {
      this.requested.delete(camera);
      camera.setSubscribed(false);
    }
  }
}
