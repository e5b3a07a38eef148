// The interface between the meeting view and a meeting: implemented by the LiveKit client and by the demo.
import type { FileLimits, SentFile } from '../api/routes';
import type { CaptionSource } from './captions';
import type { ChatMessage } from './core/chat';
import type { Link } from './core/connection';
import type { DeviceRole } from './core/devices';
import type { Person } from './core/model';
import type { Reaction } from './core/reactions';
import type { TrackSample } from './core/statistics';
import type { FileUse } from './files';
import type { Host } from './host';
import type { Ingresses } from './ingresses';
import type { RecordingLayout } from './recording';
import type { WatchableRecording } from './recording-links';
import type { RoomChannel } from './room-channel';
import type { SharedState } from './shared-state';
import type { Streams } from './streams';

/** Only clients that may record see `paused`. */
export type Recording = 'off' | 'on' | 'paused';

/** Why the user is not in the meeting yet. In a locked meeting, hosts are not asked; `host`: no host has come yet. */
export type Admission = 'waiting' | 'locked' | 'host';

export interface SessionListener {
  /** Participants, tracks, speakers or connection qualities changed. */
  changed(): void;
  link(link: Link): void;
  joined(name: string): void;
  left(name: string): void;
  message(message: ChatMessage): void;
  /** Messages that the server has kept, after each connection. */
  history(messages: readonly ChatMessage[]): void;
  reacted(name: string, reaction: Reaction): void;
  /** An error message for the user. */
  problem(text: string): void;
  /** The browser has ended the track of the microphone or camera. */
  deviceEnded(role: DeviceRole): void;
  /** The browser blocks audio until the user interacts with the page. */
  soundBlocked(blocked: boolean): void;
  /** `reason` is the name of LiveKit's DisconnectReason. */
  ended(reason: string | undefined): void;
}

const ignore = (): void => undefined;

/** A listener that does nothing, as the base of others. */
export const IGNORING: SessionListener = { changed: ignore, link: ignore, joined: ignore, left: ignore, message: ignore, history: ignore, reacted: ignore, problem: ignore, deviceEnded: ignore, soundBlocked: ignore, ended: ignore };

/** A listener that passes each call on to two others. */
export function both(first: SessionListener, second: SessionListener): SessionListener {
  const pass =
    <Name extends keyof SessionListener>(name: Name) =>
    (...values: unknown[]): void => {
      for (const listener of [first, second]) (listener[name] as (...values: unknown[]) => void)(...values);
    };
  return {
    changed: pass('changed'),
    link: pass('link'),
    joined: pass('joined'),
    left: pass('left'),
    message: pass('message'),
    history: pass('history'),
    reacted: pass('reacted'),
    problem: pass('problem'),
    deviceEnded: pass('deviceEnded'),
    soundBlocked: pass('soundBlocked'),
    ended: pass('ended'),
  };
}

export interface Session {
  /** Name of the meeting, also in its breakout rooms. */
  readonly roomName: string;
  /** Name of the room on the server. */
  readonly fullRoomName: string;
  /** Requests and events of whichever room the user is in. */
  readonly shared: SharedState;
  /** Requests and events of the current room only, for what people share in it: polls, notes and so on. */
  channel(): RoomChannel;
  readonly captions: CaptionSource;
  /** Live streams of the room, for users who may record. */
  readonly streams: Streams;
  /** Streams into the room, for hosts. */
  readonly ingresses: Ingresses;
  /** The code that people compare; `undefined` unless the meeting is end-to-end encrypted. */
  readonly securityCode: string | undefined;
  /** Whether sound and video have a way to the server. */
  hasMedia(): boolean;
  /** Adds a listener. */
  listen(listener: SessionListener): void;
  people(): Person[];
  /** The server's count of the participants, which includes those that `people` lacks in a large room. */
  countedPeople(): number;
  canShareScreen(): boolean;
  canChat(): boolean;
  /** Whether the user's token allows recordings. */
  canRecord(): boolean;
  recording(): Recording;
  /** Whether the room is streamed live. */
  isLive(): boolean;
  startRecording(layout: RecordingLayout, isShared: boolean): Promise<void>;
  /** Starts the one recording of an application's meeting, or continues it. */
  continueRecording(): Promise<void>;
  stopRecording(): Promise<void>;
  /** Recordings of this meeting that the user may watch. */
  recordings(): readonly WatchableRecording[];
  /** Names of the participants whose end-to-end encryption keeps them out of a recording. */
  encryptedPeople(): string[];
  setRecordingPaused(paused: boolean): Promise<void>;
  /** Whether the user's token allows another name. */
  canRename(): boolean;
  rename(name: string): Promise<void>;
  /** The volume at which the user hears a participant, 0 to 1. */
  volume(identity: string): number;
  setVolume(identity: string, volume: number): void;
  /** The user's open microphone, also while it is muted. */
  microphone(): MediaStreamTrack | undefined;
  setMic(on: boolean): Promise<void>;
  setCamera(on: boolean): Promise<void>;
  setScreen(on: boolean): Promise<void>;
  /** Shares a screen in place of a presentation. `chosen` is called before the change, and not if the user cancels. */
  replaceWithScreen(chosen: () => void): Promise<void>;
  /** Publishes a video as the user's shared screen. `setScreen(false)` stops it. */
  present(track: MediaStreamTrack, sound?: MediaStreamTrack): Promise<void>;
  mayRaiseHand(): boolean;
  raiseHand(raised: boolean): Promise<void>;
  mayReact(): boolean;
  react(reaction: Reaction): Promise<void>;
  /** Controls of a host, if the user's token allows them. */
  host(): Host | undefined;
  statistics(): Promise<TrackSample[]>;
  /** Resolves when the message has been sent to the server. */
  sendChat(message: ChatMessage): Promise<void>;
  /** The server's limits for files. */
  fileLimits(): Promise<FileLimits>;
  /** Uploads a file; `progress` is called with the uploaded part, 0 to 1. */
  sendFile(file: File, progress: (done: number) => void, use: FileUse): Promise<SentFile>;
  /** Has the server store the PDF of an uploaded document. */
  convertFile(file: SentFile, use: FileUse): Promise<SentFile>;
  fileAddress(file: SentFile): string;
  saveFile(file: SentFile): Promise<void>;
  readFile(file: SentFile): Promise<Blob>;
  enableSound(): Promise<void>;
  device(role: DeviceRole): string | undefined;
  setDevice(role: DeviceRole, id: string): Promise<void>;
  /** Turns off a lost microphone or camera, or changes from a lost speaker to the default one. */
  releaseDevice(role: DeviceRole): Promise<void>;
  leave(): Promise<void>;
}
