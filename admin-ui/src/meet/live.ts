// The session of a meeting on top of the LiveKit client: translates its events and objects into the types of `core`.
import {
  AudioPresets,
  ConnectionError,
  ConnectionErrorReason,
  ConnectionState,
  DisconnectReason,
  type LocalTrack,
  type Participant,
  RoomEvent,
  type RoomOptions,
  type ScreenShareCaptureOptions,
  ScreenSharePresets,
  Track,
  VideoPresets,
} from 'livekit-client';
import type { FileLimits, SentFile } from '../api/routes';
import { newId } from '../shared/new-id';
import { CameraSubscriptions, withCameraLimit } from './camera-subscriptions';
import { Captions } from './captions';
import { ChatChannel, type ChatListener } from './chat-channel';
import { mainRoom } from './core/breakouts';
import type { ChatMessage } from './core/chat';
import type { Link } from './core/connection';
import { DEVICE_KINDS, type DeviceRole } from './core/devices';
import type { Person } from './core/model';
import { deviceProblem, type JoinFailure, WITHOUT_KEY } from './core/problems';
import type { Reaction } from './core/reactions';
import type { TrackSample } from './core/statistics';
import { DeviceRoom } from './device-room';
import { applyEffects, turnCameraOn } from './effects';
import type { Encryption } from './encryption/media';
import { Failover, patientPolicy } from './failover';
import { convertFile, type FileUse, fileAddress, fileLimits, readFile, saveFile, sendFile } from './files';
import { Gestures } from './gestures';
import { type Host, hostOf } from './host';
import { type Ingresses, ingressesOf } from './ingresses';
import { LineWatch } from './line-watch';
import { isLocked, isViewer, mayUnmute, personOf } from './person';
import { Playback } from './playback';
import type { RecordingLayout } from './recording';
import { RecordingControl } from './recording-control';
import type { RecordingLinks, WatchableRecording } from './recording-links';
import type { RoomChannel } from './room-channel';
import { type Admission, both, type Recording, type Session, type SessionListener } from './session';
import { RoomSharedState } from './shared-state';
import { trackSamples } from './statistics';
import { type Streams, streamsOf } from './streams';
import { t } from './text';

const SCREEN_CAPTURE: ScreenShareCaptureOptions = {
  audio: true,
  contentHint: 'detail',
  resolution: ScreenSharePresets.h1080fps15.resolution,
  selfBrowserSurface: 'include',
};
const SCREEN_ENCODING = { screenShareEncoding: ScreenSharePresets.h1080fps15.encoding };

/** The attribute of participants who wait until a host lets them in. */
const ADMISSION = 'starling.entry';
/** The attribute of all participants of an encrypted meeting. */
const KEY_CHECK = 'starling.key_check';
/** Largest accepted data stream, bytes: with the client's own limit of 5 GB any participant could fill the memory. */
const RECEIVED_STREAM_MAX = 16 * 1024 * 1024;

export interface LiveOptions {
  readonly singlePeerConnection: boolean | undefined;
  readonly adaptiveStream: boolean;
  readonly showsOwnAvatars?: boolean;
  readonly devices: Partial<Record<DeviceRole, string>>;
  readonly encryption?: Encryption | undefined;
}

export class LiveSession implements Session {
  readonly room: DeviceRoom;
  readonly shared: RoomSharedState;
  readonly captions: Captions;
  readonly streams: Streams = streamsOf(() => this.room.name, () => this.access);
  readonly ingresses: Ingresses = ingressesOf(() => this.room.name, () => this.access);
  readonly securityCode: string | undefined;
  private readonly chat: ChatChannel;
  private readonly gestures: Gestures;
  private readonly cameras: CameraSubscriptions;
  private readonly failover: Failover;
  private readonly lines: LineWatch;
  private readonly playback: Playback;
  private readonly recorder: RecordingControl;
  private listener: SessionListener | undefined;
  private access = { url: '', token: '' };
  /** The page's own reason for ending the session. */
  private endReason: string | undefined;

  constructor(private readonly options: LiveOptions) {
    const { audioinput, videoinput, audiooutput } = options.devices;
    const key = options.encryption?.key;
    const settings: RoomOptions = {
      reconnectPolicy: patientPolicy(),
      // The option `encryption` would also hide the kind of each message, by which the room keeps the chat and applies its locks.
      ...(options.encryption ? { e2ee: options.encryption.media } : {}),
      adaptiveStream: options.adaptiveStream,
      dynacast: true,
      dataStream: { maxPayloadByteLength: RECEIVED_STREAM_MAX },
      videoCaptureDefaults: { resolution: VideoPresets.h720.resolution, ...(videoinput ? { deviceId: videoinput } : {}) },
      audioCaptureDefaults: audioinput ? { deviceId: audioinput } : {},
      ...(audiooutput ? { audioOutput: { deviceId: audiooutput } } : {}),
      ...(options.singlePeerConnection === undefined ? {} : { singlePeerConnection: options.singlePeerConnection }),
    };
    this.room = new DeviceRoom(settings, (role) => this.listener?.deviceEnded(role));
    this.securityCode = key?.code;
    this.playback = new Playback(this.room, key !== undefined);
    this.failover = new Failover(this.room, () => this.access, (url) => (this.access = { ...this.access, url }));
    this.cameras = new CameraSubscriptions(this.room, () => this.listener?.changed());
    this.gestures = new Gestures(this.room, {
      changed: () => this.listener?.changed(),
      reacted: (name, reaction) => this.listener?.reacted(name, reaction),
    });
    this.shared = new RoomSharedState(this.room, () => this.access, key !== undefined);
    this.lines = new LineWatch(this.room, this.shared);
    this.captions = new Captions(this.room, this.shared, key);
    const chatListener: ChatListener = {
      message: (message) => this.listener?.message(message),
      history: (messages) => this.listener?.history(messages),
      problem: (text) => this.listener?.problem(text),
    };
    this.chat = new ChatChannel(this.room, this.shared, chatListener, key);
    this.recorder = new RecordingControl(this.room, this.shared, {
      access: () => this.access,
      otherNodes: () => this.failover.otherNodes.known,
      changed: () => this.listener?.changed(),
      problem: (text) => this.listener?.problem(text),
      notify: (text) => this.notify(text),
      announce: (text) => this.sendChat(notice(text)),
    });
    this.addListeners();
  }

  get roomName(): string {
    return mainRoom(this.room.name);
  }

  get fullRoomName(): string {
    return this.room.name;
  }

  get recordingLinks(): RecordingLinks {
    return this.recorder.links;
  }

  /** The key check of the room, if the session lacks its key. */
  get missingKeyCheck(): string | undefined {
    const check = this.room.localParticipant.attributes[KEY_CHECK];
    return check && check !== this.options.encryption?.key.check ? check : undefined;
  }

  hasMedia(): boolean {
    return this.failover.hasMedia;
  }

  channel(): RoomChannel {
    return this.shared.channel();
  }

  /** `undefined` once the user has been let in. */
  admission(): Admission | undefined {
    const state = this.room.localParticipant.attributes[ADMISSION];
    return state === 'waiting' || state === 'locked' || state === 'host' ? state : undefined;
  }

  /** The server's URL, and the latest token. */
  get credentials(): { readonly url: string; readonly token: string } {
    return this.access;
  }

  listen(listener: SessionListener): void {
    if (!this.listener) {
      applyEffects(this.room, (text) => this.listener?.problem(text));
      this.shared.onConnected(() => void (this.admission() ?? this.chat.requestHistory()));
    } else {
      // While the user waited to be admitted, the server would have refused the request.
      void this.chat.requestHistory();
      this.recorder.liveState.refresh();
    }
    this.listener = this.listener ? both(this.listener, listener) : listener;
    listener.link(linkOf(this.room.state));
    listener.soundBlocked(!this.room.canPlaybackAudio);
  }

  async join(url: string, token: string): Promise<void> {
    this.access = { url, token };
    if (this.options.encryption) await this.room.setE2EEEnabled(true);
    await this.room.connect(withCameraLimit(url), token);
  }

  private end(reason: string | undefined): void {
    this.options.encryption?.media.worker.terminate();
    this.listener?.link('down');
    this.listener?.ended(this.endReason ?? reason);
  }

  /** Publishes the tracks of the lobby; from here on the room stops them. */
  publish(tracks: readonly LocalTrack[]): void {
    for (const track of tracks) {
      const source = track.kind === Track.Kind.Video ? Track.Source.Camera : Track.Source.Microphone;
      if (isViewer(this.room.localParticipant) || (source === Track.Source.Camera && isLocked(this.room.localParticipant, 'camera'))) {
        track.stop();
        continue;
      }
      this.room.localParticipant.publishTrack(track, { source }).catch((error: unknown) => {
        track.stop();
        console.warn(`publishing the ${source} failed`, error);
        this.listener?.problem(t('trackNotSent', { device: t(track.kind === Track.Kind.Video ? 'camera' : 'microphone') }));
        this.listener?.changed();
      });
    }
  }

  people(): Person[] {
    if (!this.room.localParticipant.identity) return [];
    const participants = [this.room.localParticipant, ...this.room.remoteParticipants.values()];
    const people = participants.map((p) => personOf(p, this.gestures.handAt(p), this.cameras, this.options.showsOwnAvatars));
    return people.map((person) => ({ ...person, quality: this.lines.qualityOf(person) }));
  }

  countedPeople(): number {
    return this.room.numParticipants;
  }

  canShareScreen(): boolean {
    return typeof navigator.mediaDevices?.getDisplayMedia === 'function';
  }

  canChat(): boolean {
    return this.room.localParticipant.permissions?.canPublishData ?? true;
  }

  canRecord(): boolean {
    return this.recorder.isAllowed && !this.securityCode;
  }

  recording(): Recording {
    return this.recorder.state;
  }

  isLive(): boolean {
    return this.recorder.liveState.isLive;
  }

  startRecording(layout: RecordingLayout, isShared: boolean): Promise<void> {
    return this.recorder.start(layout, isShared);
  }

  continueRecording(): Promise<void> {
    return this.recorder.continue();
  }

  stopRecording(): Promise<void> {
    return this.recorder.stop();
  }

  setRecordingPaused(paused: boolean): Promise<void> {
    return this.recorder.setPaused(paused);
  }

  recordings(): readonly WatchableRecording[] {
    return this.recorder.links.list();
  }

  encryptedPeople(): string[] {
    const people = [this.room.localParticipant, ...this.room.remoteParticipants.values()];
    const isEncrypted = (p: Participant): boolean => [...p.trackPublications.values()].some((publication) => publication.isEncrypted);
    return people.filter(isEncrypted).map((p) => p.name || p.identity);
  }

  /** Shows a message in the chat of this page only. */
  notify(text: string): void {
    this.listener?.message(notice(text));
  }

  canRename(): boolean {
    return this.room.localParticipant.permissions?.canUpdateMetadata ?? false;
  }

  async rename(name: string): Promise<void> {
    await this.room.localParticipant.setName(name);
  }

  volume(identity: string): number {
    return this.playback.volume(identity);
  }

  setVolume(identity: string, volume: number): void {
    this.playback.setVolume(identity, volume);
  }

  microphone(): MediaStreamTrack | undefined {
    // The track before noise suppression.
    return this.room.localParticipant.getTrackPublication(Track.Source.Microphone)?.track?.mediaStream?.getAudioTracks()[0];
  }

  async setMic(on: boolean): Promise<void> {
    if (on && !mayUnmute(this.room.localParticipant)) return this.listener?.problem(t('keptMuted'));
    await this.withProblem('microphone', () => this.room.localParticipant.setMicrophoneEnabled(on));
  }

  async setCamera(on: boolean): Promise<void> {
    if (on && isLocked(this.room.localParticipant, 'camera')) return this.listener?.problem(t('cameraLocked'));
    await this.withProblem('camera', () => (on ? turnCameraOn(this.room) : this.room.localParticipant.setCameraEnabled(false)));
  }

  async setScreen(on: boolean): Promise<void> {
    if (on && isLocked(this.room.localParticipant, 'screen')) return this.listener?.problem(t('screenLocked'));
    await this.withProblem('screen', () => this.room.localParticipant.setScreenShareEnabled(on, SCREEN_CAPTURE, SCREEN_ENCODING));
  }

  async replaceWithScreen(chosen: () => void): Promise<void> {
    const own = this.room.localParticipant;
    await this.withProblem('screen', async () => {
      const tracks = await own.createScreenTracks(SCREEN_CAPTURE);
      try {
        chosen();
        await own.setScreenShareEnabled(false);
        for (const track of tracks) await own.publishTrack(track, SCREEN_ENCODING);
      } catch (error) {
        for (const track of tracks) track.stop();
        await own.setScreenShareEnabled(false);
        throw error;
      }
    });
  }

  async present(track: MediaStreamTrack, sound?: MediaStreamTrack): Promise<void> {
    const own = this.room.localParticipant;
    const encoding =
      track.contentHint === 'motion'
        ? { screenShareEncoding: ScreenSharePresets.h720fps30.encoding, degradationPreference: 'balanced' as const }
        : SCREEN_ENCODING;
    await this.setScreen(false);
    await own.publishTrack(track, { source: Track.Source.ScreenShare, ...encoding });
    if (!sound) return;
    try {
      await own.publishTrack(sound, { source: Track.Source.ScreenShareAudio, audioPreset: AudioPresets.musicHighQualityStereo, forceStereo: true, dtx: false, red: false });
    } catch (error) {
      await this.setScreen(false);
      throw error;
    }
    // The picture may have been stopped while the sound was being published.
    if (track.readyState === 'ended') await own.unpublishTrack(sound);
  }

  mayRaiseHand(): boolean {
    return this.gestures.areAllowed;
  }

  async raiseHand(raised: boolean): Promise<void> {
    await this.gestures.raiseHand(raised);
  }

  mayReact(): boolean {
    return this.gestures.mayReact;
  }

  async react(reaction: Reaction): Promise<void> {
    await this.gestures.react(reaction);
  }

  host(): Host | undefined {
    return hostOf(this.room, this.shared, () => this.access);
  }

  statistics(): Promise<TrackSample[]> {
    return trackSamples(this.room);
  }

  sendChat(message: ChatMessage): Promise<void> {
    return this.chat.send(message);
  }

  fileLimits(): Promise<FileLimits> {
    return this.securityCode ? Promise.resolve({ bytes_max: 0, types: [] }) : fileLimits(this.access.url);
  }

  sendFile(file: File, progress: (done: number) => void, use: FileUse): Promise<SentFile> {
    if (this.securityCode) return Promise.reject(new Error(t('endToEndOff')));
    return sendFile(this.access.url, this.access.token, file, progress, use);
  }

  convertFile(file: SentFile, use: FileUse): Promise<SentFile> {
    return convertFile(this.access.url, this.access.token, file, use);
  }

  fileAddress(file: SentFile): string {
    return fileAddress(this.access.url, file);
  }

  saveFile(file: SentFile): Promise<void> {
    return saveFile(this.access.url, this.access.token, file);
  }

  readFile(file: SentFile): Promise<Blob> {
    return readFile(this.access.url, this.access.token, file);
  }

  async enableSound(): Promise<void> {
    await this.room.startAudio();
  }

  device(role: DeviceRole): string | undefined {
    return this.room.getActiveDevice(role);
  }

  async setDevice(role: DeviceRole, id: string): Promise<void> {
    await this.withProblem(DEVICE_KINDS[role], () => this.room.chooseDevice(role, id));
  }

  async releaseDevice(role: DeviceRole): Promise<void> {
    await this.withProblem(DEVICE_KINDS[role], () => this.room.releaseDevice(role));
  }

  async leave(): Promise<void> {
    await this.room.disconnect();
  }

  private async withProblem(kind: 'microphone' | 'camera' | 'screen' | 'speaker', act: () => Promise<unknown>): Promise<void> {
    try {
      await act();
    } catch (error) {
      const name = error instanceof Error ? error.name : '';
      // Cancelling the browser's screen selection is not an error.
      if (kind === 'screen' && name === 'NotAllowedError') return;
      this.listener?.problem(deviceProblem(kind, name));
    } finally {
      this.listener?.changed();
    }
  }

  /** The first token expires during the meeting; requests need the latest one. */
  private readonly renewToken = (token: string): void => {
    this.access = { ...this.access, token };
    // The user may be a host now.
    this.listener?.changed();
  };

  private addListeners(): void {
    const room = this.room;
    room.on(RoomEvent.SignalConnected, () => room.engine.off('tokenRefreshed', this.renewToken).on('tokenRefreshed', this.renewToken));
    const changed = (): void => this.listener?.changed();
    for (const event of [
      RoomEvent.TrackPublished,
      RoomEvent.TrackUnpublished,
      RoomEvent.TrackSubscribed,
      RoomEvent.TrackUnsubscribed,
      RoomEvent.TrackMuted,
      RoomEvent.TrackUnmuted,
      RoomEvent.LocalTrackPublished,
      RoomEvent.LocalTrackUnpublished,
      RoomEvent.ParticipantNameChanged,
      RoomEvent.ParticipantPermissionsChanged,
      RoomEvent.ActiveSpeakersChanged,
      RoomEvent.ConnectionQualityChanged,
      RoomEvent.TrackStreamStateChanged,
    ] as const) {
      room.on(event, changed);
    }
    room
      .on(RoomEvent.ParticipantConnected, (p) => {
        this.listener?.joined(p.name || p.identity);
        changed();
      })
      .on(RoomEvent.ParticipantDisconnected, (p) => {
        this.listener?.left(p.name || p.identity);
        changed();
      })
      .on(RoomEvent.TrackMuted, ({ source }, { isLocal }) => {
        // A host has stopped the sharing. The browser would go on capturing the screen, and sending its sound.
        if (isLocal && source === Track.Source.ScreenShare) void this.setScreen(false);
      })
      .on(RoomEvent.ParticipantAttributesChanged, (_, participant) => {
        // The server only mutes the microphone of a new viewer, who has no control to release it.
        const microphone = room.localParticipant.getTrackPublication(Track.Source.Microphone)?.track;
        if (!participant.isLocal || !isViewer(participant) || !microphone) return;
        room.localParticipant.unpublishTrack(microphone, true).catch((error: unknown) => console.warn('releasing the microphone', error));
      })
      .on(RoomEvent.ParticipantAttributesChanged, (_, { isLocal }) => {
        // An application's token can open a room before a link makes it an encrypted one.
        if (!isLocal || !this.listener || !this.missingKeyCheck) return;
        this.endReason = WITHOUT_KEY;
        void this.leave();
      })
      .on(RoomEvent.EncryptionError, (error, participant) => {
        console.warn('encryption', error);
        // The first frames of a track can arrive before its description, and others cannot repair their own.
        if (!participant || participant.isLocal) this.listener?.problem(t('encryptionFailed'));
      })
      .on(RoomEvent.SignalReconnecting, () => this.listener?.link('signal'))
      .on(RoomEvent.Reconnecting, () => this.listener?.link('full'))
      .on(RoomEvent.Moved, changed)
      .on(RoomEvent.Reconnected, () => {
        // Another node does not resume the videos that the previous one had paused: it just sends them.
        for (const other of room.remoteParticipants.values()) for (const { track } of other.videoTrackPublications.values()) track?.setStreamState(Track.StreamState.Active);
        this.connected();
      })
      .on(RoomEvent.Connected, () => this.connected())
      .on(RoomEvent.Disconnected, (reason) => this.end(reason === undefined ? undefined : DisconnectReason[reason]))
      .on(RoomEvent.AudioPlaybackStatusChanged, () => this.listener?.soundBlocked(!room.canPlaybackAudio))
      .on(RoomEvent.MediaDevicesError, (error, kind) => {
        const noun = kind === 'videoinput' ? 'camera' : kind === 'audiooutput' ? 'speaker' : 'microphone';
        this.listener?.problem(deviceProblem(noun, error.name));
      });
  }

  private connected(): void {
    void this.recorder.updatePaused();
    this.listener?.link('up');
    this.listener?.changed();
  }
}

/** A chat message of the page itself. */
function notice(text: string): ChatMessage {
  return { id: newId(), identity: '', name: t('server'), own: false, state: 'sent', at: Date.now(), text };
}

function linkOf(state: ConnectionState): Link {
  switch (state) {
    case ConnectionState.Connected:
      return 'up';
    case ConnectionState.SignalReconnecting:
      return 'signal';
    case ConnectionState.Reconnecting:
      return 'full';
    case ConnectionState.Connecting:
      return 'connecting';
    case ConnectionState.Disconnected:
      return 'down';
  }
}

/** Converts an error of `join`. */
export function joinFailure(error: unknown): JoinFailure {
  if (error instanceof ConnectionError) {
    return { reason: ConnectionErrorReason[error.reason] ?? 'Other', status: error.status, message: error.message };
  }
  return { reason: 'Other', message: error instanceof Error ? error.message : String(error) };
}
