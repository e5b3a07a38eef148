// Plays the sound of the other participants, each at the volume that the user has chosen, and pauses videos that no tile shows.
import { type Participant, type RemoteTrack, type RemoteTrackPublication, type Room, RoomEvent, Track } from 'livekit-client';

/** Time without a <video> element after which the server pauses a video, milliseconds. */
const HIDDEN_VIDEO_MS = 800;

/** Safari on phones and tablets ignores the volume of an element. */
export const canSetVolume = (): boolean => Object.assign(new Audio(), { volume: 0.5 }).volume !== 1;

export class Playback {
  private readonly elements = Object.assign(document.createElement('div'), { hidden: true });
  /** From 0 to 1, by identity, so that a volume outlasts its participant's reload. */
  private readonly volumes = new Map<string, number>();
  /** The LiveKit client detaches the tracks of a participant who leaves before it reports them. */
  private readonly elementOf = new WeakMap<RemoteTrack, HTMLMediaElement>();

  constructor(
    private readonly room: Room,
    private readonly isEncrypted: boolean,
  ) {
    room
      .on(RoomEvent.TrackSubscribed, (track, publication, participant) => this.attach(track, publication, participant))
      .on(RoomEvent.TrackUnsubscribed, track => this.remove(track))
      .on(RoomEvent.Disconnected, () => this.elements.remove());
  }

  volume(identity: string): number {
    return this.volumes.get(identity) ?? 1;
  }

  setVolume(identity: string, volume: number): void {
    this.volumes.set(identity, volume);
    const publications = this.room.getParticipantByIdentity(identity)?.getTrackPublications() ?? [];
    for (const element of publications.flatMap(({ audioTrack }) => audioTrack?.attachedElements ?? [])) element.volume = volume;
  }

  private remove(track: RemoteTrack): void {
    const element = this.elementOf.get(track);
    if (element) track.detach(element).remove();
  }

  private attach(track: RemoteTrack, publication: RemoteTrackPublication, { identity }: Participant): void {
    if (this.isEncrypted && !publication.isEncrypted) {
      // Its sender has not proved that it has the key.
      publication.setSubscribed(false);
    } else if (track.kind === Track.Kind.Audio) {
      if (!this.elements.isConnected) document.body.append(this.elements);
      const element = Object.assign(track.attach(), { volume: this.volume(identity) });
      this.elementOf.set(track, element);
      this.elements.append(element);
    } else {
      // The LiveKit client counts a video as visible until an element was attached and detached; then the server pauses it.
      setTimeout(() => track.attachedElements.length === 0 && track.detach(track.attach(document.createElement('video'))), HIDDEN_VIDEO_MS);
    }
  }
}
