// The session of a meeting on top of the LiveKit client: translates its events and objects into the types of `core`.
import {
  AudioPresets,
  ConnectionError,
  ConnectionErrorReason,
  ConnectionState,
  DisconnectReason,
  type LocalTrack,
  type Participant,
  type RemoteTrack,
  RoomEvent,
  type RoomOptions,
  type ScreenShareCaptureOptions,
  ScreenSharePresets,
  Track,
  VideoPresets,
} from 'livekit-client';
import type { FileLimits, SentFile } from '../api/routes';
import { CameraSubscriptions, withCameraLimit } from './camera-subscriptions';
import { Captions } from './captions';
import { ChatChannel } from './chat-channel';
import { mainRoom } from './core/breakouts';
import type { ChatMessage } from './core/chat';
import type { Link } from './core/connection';
import { DEVICE_KINDS, type DeviceRole } from './core/devices';
import type { Person } from './core/model';
import { deviceProblem, type JoinFailure } from './core/problems';
import type { Reaction } from './core/reactions';
import type { TrackSample } from './core/statistics';
import { readToken } from './core/token';
import { DeviceRoom } from './device-room';
import { applyEffects, turnCameraOn } from './effects';
import { convertFile, type FileUse, fileAddress, fileLimits, readFile, saveFile, sendFile } from './files';
import { Gestures } from './gestures';
import { type Host, hostOf } from './host';
import { type Ingresses, ingressesOf } from './ingresses';
import { LiveState } from './live-state';
import { OtherNodes } from './other-nodes';
import { isLocked, isViewer, mayUnmute, personOf } from './person';
import { newId } from '../shared/new-id';
import { apiBase, continueRecording, isRecordingPaused, pauseRecording, RecordingIsStreamed, type RecordingLayout, startRecording, stopRecording } from './recording';
import { RecordingLinks, type WatchableRecording } from './recording-links';
import type { RoomChannel } from './room-channel';
import { type Admission, both, type Recording, type Session, type SessionListener } from './session';
import { RoomSharedState } from './shared-state';
import { watchSilence } from './silence-watch';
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
/** Pause between two searches for another node while the connection is interrupted, milliseconds. */
const SEARCH_MS = 500;
/** Interval at which the list of the other nodes is read, milliseconds: nodes join and leave during a meeting. */
const NODES_MS = 60_000;
/** Time without a <video> element after which the server pauses a video, milliseconds. */
const HIDDEN_VIDEO_MS = 800;
/** Largest accepted data stream, bytes: with the client's own limit of 5 GB any participant could fill the memory. */
const RECEIVED_STREAM_MAX = 16 * 1024 * 1024;

export interface LiveOptions {
  readonly singlePeerConnection: boolean | undefined;
  readonly adaptiveStream: boolean;
  readonly showsOwnAvatars?: boolean;
  readonly devices: Partial<Record<DeviceRole, string>>;
}

export class LiveSession implements Session {
  readonly room: DeviceRoom;
  readonly shared: RoomSharedState;
  readonly captions: Captions;
  readonly streams: Streams = streamsOf(() => this.room.name, () => this.access);
  readonly ingresses: Ingresses = ingressesOf(() => this.room.name, () => this.access);
  private readonly liveState: LiveState;
  private readonly chat: ChatChannel;
  private listener: SessionListener | undefined;
  private readonly audioElements = document.createElement('div');
  private access = { url: '', token: '' };
  private recordingPaused = false;
  private wasRecorded = false;
  private readonly gestures: Gestures;
  private readonly cameras: CameraSubscriptions;
  private readonly otherNodes = new OtherNodes();
  /** Follows the recordings of the meeting, also after its end. */
  readonly recordingLinks: RecordingLinks;
  private searching = false;
  private nodesTimer: ReturnType<typeof setInterval> | undefined;
  private stopWatching: (() => void) | undefined;

  constructor(private readonly options: LiveOptions) {
    const { audioinput, videoinput, audiooutput } = options.devices;
    const settings: RoomOptions = {
      adaptiveStream: options.adaptiveStream,
      dynacast: true,
      dataStream: { maxPayloadByteLength: RECEIVED_STREAM_MAX },
      videoCaptureDefaults: { resolution: VideoPresets.h720.resolution, ...(videoinput ? { deviceId: videoinput } : {}) },
      audioCaptureDefaults: audioinput ? { deviceId: audioinput } : {},
      ...(audiooutput ? { audioOutput: { deviceId: audiooutput } } : {}),
      ...(options.singlePeerConnection === undefined ? {} : { singlePeerConnection: options.singlePeerConnection }),
    };
    this.room = new DeviceRoom(settings, (role) => this.listener?.deviceEnded(role));
    this.audioElements.hidden = true;
    this.cameras = new CameraSubscriptions(this.room, () => this.listener?.changed());
    this.gestures = new Gestures(this.room, {
      changed: () => this.listener?.changed(),
      reacted: (name, reaction) => this.listener?.reacted(name, reaction),
    });
    this.shared = new RoomSharedState(this.room, () => this.access);
    this.captions = new Captions(this.room, this.shared);
    this.chat = new ChatChannel(this.room, this.shared, {
      message: (message) => this.listener?.message(message),
      history: (messages) => this.listener?.history(messages),
      problem: (text) => this.listener?.problem(text),
    });
    this.liveState = new LiveState(this.room, this.shared, () => this.recordingChanged());
    this.recordingLinks = new RecordingLinks(this.room, () => [this.access.url, ...this.otherNodes.known], () => this.liveState.isRecorded);
    this.recordingLinks.listen({
      changed: () => this.listener?.changed(),
      ready: ({ url }) => this.notify(t('recordingReady', { link: url })),
    });
    this.addListeners();
  }

  get roomName(): string {
    return mainRoom(this.room.name);
  }

  get fullRoomName(): string {
    return this.room.name;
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
      this.liveState.refresh();
    }
    this.listener = this.listener ? both(this.listener, listener) : listener;
    listener.link(linkOf(this.room.state));
    listener.soundBlocked(!this.room.canPlaybackAudio);
  }

  async join(url: string, token: string): Promise<void> {
    document.body.append(this.audioElements);
    this.access = { url, token };
    await this.room.connect(withCameraLimit(url), token);
    this.stopWatching?.();
    this.stopWatching = watchSilence(this.room);
  }

  /** Continues at another node if the current one no longer responds. Otherwise the LiveKit client reconnects by itself. */
  private async findOtherNode(): Promise<void> {
    if (this.searching) return;
    this.searching = true;
    while (isInterrupted(this.room.state)) {
      const url = await this.otherNodes.successorOf(this.access.url);
      if (url && isInterrupted(this.room.state)) this.reconnectThrough(url);
      await new Promise((resolve) => setTimeout(resolve, SEARCH_MS));
    }
    this.searching = false;
  }

  /** Sends the LiveKit client's further attempts to another node, where it resumes the same session. */
  private reconnectThrough(url: string): void {
    this.access = { ...this.access, url };
    // The client has no public way to change its server.
    Object.assign(this.room.engine, { url: withCameraLimit(url) });
    // An attempt at a machine without power would last longer than the session is kept.
    this.room.engine.client.ws?.close();
  }

  private end(reason: string | undefined): void {
    clearInterval(this.nodesTimer);
    this.stopWatching?.();
    this.audioElements.remove();
    this.listener?.link('down');
    this.listener?.ended(reason);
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
    return [this.room.localParticipant, ...this.room.remoteParticipants.values()].map((p) => personOf(p, this.gestures.handAt(p), this.cameras, this.options.showsOwnAvatars));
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
    return readToken(this.access.token)?.mayRecord ?? false;
  }

  recording(): Recording {
    if (this.liveState.isRecorded) return 'on';
    return this.recordingPaused ? 'paused' : 'off';
  }

  isLive(): boolean {
    return this.liveState.isLive;
  }

  private recordingChanged(): void {
    const { isRecorded } = this.liveState;
    this.listener?.changed();
    if (isRecorded === this.wasRecorded) return;
    this.wasRecorded = isRecorded;
    this.recordingLinks.collect();
    void this.updatePaused().then(() => (this.recording() === 'off' ? this.recordingLinks.withdraw().catch((error: unknown) => console.warn('withdrawing a link', error)) : undefined));
  }

  async startRecording(layout: RecordingLayout, isShared: boolean): Promise<void> {
    await this.controlRecording(async (url, token, room) => {
      const path = await startRecording(url, token, room, layout);
      if (!path) return;
      const place = t('recordingPlace', { link: `${apiBase(url)}${path}` });
      const isPublished = await this.recordingLinks.add(path, isShared);
      if (isShared && !isPublished) await this.sendChat(notice(place));
      this.notify(place);
    }, 'recordingNotStarted');
  }

  async continueRecording(): Promise<void> {
    await this.controlRecording(continueRecording, 'recordingNotStarted');
  }

  async stopRecording(): Promise<void> {
    await this.controlRecording(stopRecording, 'recordingNotStopped');
  }

  recordings(): readonly WatchableRecording[] {
    return this.recordingLinks.list();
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

  async setRecordingPaused(paused: boolean): Promise<void> {
    await this.controlRecording((url, token, room) => pauseRecording(url, token, room, paused), paused ? 'recordingNotPaused' : 'recordingNotResumed');
  }

  private async controlRecording(act: (url: string, token: string, room: string) => Promise<void>, problem: 'recordingNotStarted' | 'recordingNotStopped' | 'recordingNotPaused' | 'recordingNotResumed'): Promise<void> {
    const { url, token } = this.access;
    try {
      await act(url, token, this.room.name);
      await this.updatePaused();
    } catch (error) {
      console.warn('recording', error);
      this.listener?.problem(t(error instanceof RecordingIsStreamed ? 'recordingIsStreamed' : problem));
    }
  }

  /** LiveKit has no event for a paused recording: clients that may record request the state. */
  private async updatePaused(): Promise<void> {
    if (!this.canRecord()) return;
    const { url, token } = this.access;
    const paused = !this.liveState.isRecorded && (await isRecordingPaused(url, token, this.room.name).catch(() => false));
    if (paused === this.recordingPaused) return;
    this.recordingPaused = paused;
    this.listener?.changed();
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
    return fileLimits(this.access.url);
  }

  sendFile(file: File, progress: (done: number) => void, use: FileUse): Promise<SentFile> {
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
      .on(RoomEvent.TrackSubscribed, (track) => {
        this.attachTrack(track);
        changed();
      })
      .on(RoomEvent.TrackUnsubscribed, (track) => {
        if (track.kind === Track.Kind.Audio) for (const element of track.detach()) element.remove();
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
      .on(RoomEvent.SignalReconnecting, () => {
        this.listener?.link('signal');
        void this.findOtherNode();
      })
      .on(RoomEvent.Reconnecting, () => {
        this.listener?.link('full');
        void this.findOtherNode();
      })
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
    const refresh = (): void => void this.otherNodes.refresh(this.access.url, this.access.token);
    clearInterval(this.nodesTimer);
    this.nodesTimer = setInterval(refresh, NODES_MS);
    refresh();
    void this.updatePaused();
    this.listener?.link('up');
    this.listener?.changed();
  }

  private attachTrack(track: RemoteTrack): void {
    if (track.kind === Track.Kind.Audio) {
      this.audioElements.append(track.attach());
      return;
    }
    // The LiveKit client counts a video as visible until an element was attached and detached; then the server pauses
    // it.
    setTimeout(() => {
      if (track.attachedElements.length > 0) return;
      track.detach(track.attach(document.createElement('video')));
    }, HIDDEN_VIDEO_MS);
  }
}

/** A chat message of the page itself. */
function notice(text: string): ChatMessage {
  return { id: newId(), identity: '', name: t('server'), own: false, state: 'sent', at: Date.now(), text };
}

const isInterrupted = (state: ConnectionState): boolean => state === ConnectionState.SignalReconnecting || state === ConnectionState.Reconnecting;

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
