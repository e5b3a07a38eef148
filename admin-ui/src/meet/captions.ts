// Captions of a LiveKit room: transcriptions of the cluster, of agents and of other browsers, and those that this browser makes for others.
import { type Room, RoomEvent, type TextStreamReader, Track } from 'livekit-client';
import type { CaptionState } from '../api/room';
import { NO_SERVICE, type Segment } from './core/captions';
import type { MeetingKey } from './encryption/meeting-key';
import type { RoomSharedState } from './shared-state';
import { type Recognised, SpeechTranscriber } from './speech';

/** Topic and attributes of the transcriptions of LiveKit Agents. */
const TOPIC = 'lk.transcription';
const SEGMENT = 'lk.segment_id';
const FINAL = 'lk.transcription_final';
const TRACK = 'lk.transcribed_track_id';
/** Topic on which participants say whether they read captions. */
const READERS_TOPIC = 'starling.captions';
/** Longest text of a segment, characters: the end of longer ones is kept. */
const TEXT_MAX = 1000;

export interface CaptionSource {
  listen(listener: (segment: Segment) => void, changed: (service: CaptionState) => void): void;
  /** Whether the user reads captions: speech is transcribed only while somebody does. */
  read(on: boolean): void;
}

export class Captions implements CaptionSource {
  private listener: ((segment: Segment) => void) | undefined;
  private reads = false;
  /** `undefined` until the room's host has answered. Browsers transcribe only if the cluster does not. */
  private service: CaptionState | undefined;
  private changed: ((service: CaptionState) => void) | undefined;
  /** Number of requests and events, by which a late response is recognised. */
  private version = 0;
  /** Identities of the others who read captions. */
  private readonly readers = new Set<string>();
  /** Latest segment of each participant that came as a packet. Agents send the same text as a stream, with another id. */
  private readonly packets = new Map<string, string>();
  private readonly streams = new Set<string>();
  private readonly speech = new SpeechTranscriber((result) => void this.publish(result));

  constructor(
    private readonly room: Room,
    private readonly shared: RoomSharedState,
    private readonly key: MeetingKey | undefined,
  ) {
    const transcribe = (): void => this.transcribe();
    for (const event of [RoomEvent.TrackMuted, RoomEvent.TrackUnmuted, RoomEvent.LocalTrackPublished, RoomEvent.LocalTrackUnpublished, RoomEvent.ParticipantPermissionsChanged] as const) room.on(event, transcribe);
    room
      .on(RoomEvent.ParticipantConnected, ({ identity }) => this.reads && void this.announce([identity]))
      .on(RoomEvent.ParticipantDisconnected, ({ identity }) => {
        // If it was the agent that transcribes this user, the browser continues.
        this.streams.delete(room.localParticipant.identity);
        this.setReader(identity, false);
      })
      .on(RoomEvent.Disconnected, () => this.speech.stop())
      .on(RoomEvent.DataReceived, (payload, participant, _, topic) => {
        if (topic === READERS_TOPIC && participant) this.setReader(participant.identity, payload[0] === 1);
      })
      .on(RoomEvent.TranscriptionReceived, (segments, participant) => {
        if (key || !participant || this.streams.has(participant.identity)) return;
        for (const { id, text, final } of segments) {
          this.packets.set(participant.identity, id);
          this.show({ id, identity: participant.identity, text, final });
        }
      });
    room.registerTextStreamHandler(TOPIC, (reader, { identity }) => void this.receive(reader, identity).catch((error: unknown) => console.warn('a transcription was not received', error)));
  }

  listen(listener: (segment: Segment) => void, changed: (service: CaptionState) => void): void {
    this.listener = listener;
    this.changed = changed;
    this.shared.on('captions', (event) => event && this.setService(event));
    this.shared.onConnected(() => void this.register());
  }

  read(on: boolean): void {
    // A message from each page that joins would take every viewer out of a large room's audience.
    if (on === this.reads) return;
    this.reads = on;
    this.transcribe();
    void this.announce();
    if (this.listener) void this.register();
  }

  /** Sends the room's host whether the user reads captions. */
  private async register(): Promise<void> {
    const [reads, version] = [this.reads, ++this.version];
    const service = await this.shared.channel().request('captions/read', { reads }).catch(() => NO_SERVICE);
    // The host may have received the requests in another order.
    if (reads !== this.reads) void this.register();
    else if (version === this.version) this.setService(service);
  }

  private setService(service: CaptionState): void {
    this.version += 1;
    if (this.service?.available && !service.available) this.streams.clear();
    this.service = service;
    this.changed?.(service);
    this.transcribe();
    if (this.reads) void this.announce();
  }

  /** Interim results are streams of their own; the text of an agent that speaks grows within one stream. */
  private async receive(reader: TextStreamReader, identity: string): Promise<void> {
    if (!this.streams.has(identity)) {
      this.streams.add(identity);
      const id = this.packets.get(identity);
      if (id) this.show({ id, identity, text: '', final: true });
      // An agent transcribes this user.
      if (identity === this.room.localParticipant.identity) this.transcribe();
    }
    const id = reader.info.attributes?.[SEGMENT] ?? reader.info.id;
    if (this.key) {
      const opened = await this.key.open(await reader.readAll(), ['caption', identity]);
      return this.show({ id, identity, text: opened?.slice(-TEXT_MAX) ?? '', final: reader.info.attributes?.[FINAL] === 'true' });
    }
    let text = '';
    for await (const part of reader) {
      text = (text + part).slice(-TEXT_MAX);
      this.show({ id, identity, text, final: false });
    }
    this.show({ id, identity, text, final: reader.info.attributes?.[FINAL] === 'true' });
  }

  private show(segment: Omit<Segment, 'name'>): void {
    const participant = this.room.getParticipantByIdentity(segment.identity);
    if (this.reads) this.listener?.({ ...segment, name: participant?.name || segment.identity });
  }

  private setReader(identity: string, reads: boolean): void {
    if (reads) this.readers.add(identity);
    else this.readers.delete(identity);
    this.transcribe();
  }

  private async announce(destinationIdentities?: string[]): Promise<void> {
    if (this.service?.available !== false || !this.room.localParticipant.permissions?.canPublishData) return;
    await this.room.localParticipant.publishData(Uint8Array.of(this.reads ? 1 : 0), { reliable: true, topic: READERS_TOPIC, ...(destinationIdentities ? { destinationIdentities } : {}) });
  }

  /** Transcribes the user's microphone while it is on, somebody reads captions, and neither the cluster nor an agent does it. */
  private transcribe(): void {
    const me = this.room.localParticipant;
    const microphone = me.getTrackPublication(Track.Source.Microphone);
    const isRead = (this.reads || this.readers.size > 0) && !this.streams.has(me.identity) && this.service?.available === false;
    if (isRead && microphone?.track && !microphone.isMuted) this.speech.start(microphone.track.mediaStreamTrack);
    else this.speech.stop();
  }

  private async publish({ id, text, final }: Recognised): Promise<void> {
    const me = this.room.localParticipant;
    this.show({ id, identity: me.identity, text, final });
    if (this.readers.size === 0 || !me.permissions?.canPublishData) return;
    const track = me.getTrackPublication(Track.Source.Microphone)?.trackSid;
    const attributes = { [SEGMENT]: id, [FINAL]: String(final), ...(track ? { [TRACK]: track } : {}) };
    const sent = this.key ? await this.key.seal(text, ['caption', me.identity]) : text;
    await me.sendText(sent, { topic: TOPIC, attributes, destinationIdentities: [...this.readers] }).catch((error: unknown) => console.warn('a caption was not sent', error));
  }
}
