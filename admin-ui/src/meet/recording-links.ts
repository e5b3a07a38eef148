// The recordings of a meeting that the user may watch. The participant who records publishes the link as an attribute, which late
// joiners see too. Each page follows the progress on its own, also after the meeting and when the node has died.
import { ConnectionState, type Room, RoomEvent } from 'livekit-client';
import type { RecordingStatus } from '../api/routes';
import { filePath, isFinished, isRecordingPath, nextWait, progressOf, RECORDING, RECORDINGS_MAX, type SharedRecording } from './core/recordings';
import { apiBase } from './recording';

/** Timeout of a request, milliseconds. */
const TIMEOUT = 5000;
/** Interval at which the page checks whether a request is due, milliseconds. */
const CHECK_MS = 1000;
const KEY = 'starling.recordings';

export interface WatchableRecording extends SharedRecording {
  /** URL of the player page, at a node that responds. */
  readonly url: string;
}

interface Followed {
  recording: WatchableRecording;
  waited: number;
  nextAt: number;
  /** The link is from before a reload, and has had no response since. */
  isRestored: boolean;
}

export interface RecordingListener {
  /** The list or a state changed. */
  changed(): void;
  /** A recording became ready to watch. */
  ready(recording: WatchableRecording): void;
}

/** What a reload of the page keeps. */
interface Stored {
  readonly room: string;
  readonly paths: string[];
  readonly own: string;
}

export class RecordingLinks {
  private readonly followed = new Map<string, Followed>();
  /** Path that this participant publishes; empty without one. */
  private own = '';
  private listener: RecordingListener | undefined;
  /** Name of the room, also after the meeting. */
  private roomName = '';
  private timer: ReturnType<typeof setInterval> | undefined;

  /** `servers` returns the URLs of the nodes, the present one first. */
  constructor(
    private readonly room: Room,
    private readonly servers: () => readonly string[],
    private readonly isRecorded: () => boolean,
  ) {
    const collect = (): void => this.collect();
    room
      .on(RoomEvent.Connected, () => {
        this.roomName = room.name;
        this.restore();
        // After joining at another node, the participant is a new one.
        if (this.own) this.publish(this.own).catch((error: unknown) => console.warn('the link of the recording was not published', error));
        collect();
      })
      .on(RoomEvent.ParticipantConnected, collect)
      .on(RoomEvent.ParticipantAttributesChanged, collect);
  }

  listen(listener: RecordingListener): void {
    this.listener = listener;
  }

  list(): WatchableRecording[] {
    return [...this.followed.values()].map(({ recording }) => recording);
  }

  /** Adds the link to a recording that the user has started. Returns whether the other participants receive it as an attribute. */
  async add(path: string, isShared: boolean): Promise<boolean> {
    this.follow(path);
    if (!isShared || !this.room.localParticipant.permissions?.canUpdateMetadata) return false;
    this.own = path;
    this.store();
    await this.publish(path);
    return true;
  }

  /** The recording has stopped: participants who join from now on do not receive the link. */
  async withdraw(): Promise<void> {
    if (!this.own) return;
    this.own = '';
    this.store();
    await this.publish('');
  }

  /** The meeting has ended: the next one in this room begins without its links. */
  forget(): void {
    try {
      sessionStorage.removeItem(KEY);
    } catch {
      // Without storage, there is nothing to remove.
    }
  }

  close(): void {
    clearInterval(this.timer);
    this.timer = undefined;
    this.listener = undefined;
  }

  private async publish(path: string): Promise<void> {
    await this.room.localParticipant.setAttributes({ [RECORDING]: path });
  }

  /** Takes the links of the running recordings. */
  collect(): void {
    if (!this.isRecorded()) return;
    for (const { attributes } of this.room.remoteParticipants.values()) {
      const path = attributes[RECORDING];
      if (isRecordingPath(path)) this.follow(path);
    }
  }

  private follow(path: string, isRestored = false): void {
    if (this.followed.has(path) || this.followed.size >= RECORDINGS_MAX) return;
    const recording = { path, url: this.urlOf(this.servers()[0] ?? location.origin, path), state: 'recording', done: undefined } as const;
    this.followed.set(path, { recording, waited: 0, nextAt: 0, isRestored });
    this.store();
    this.timer ??= setInterval(() => void this.check(), CHECK_MS);
    this.listener?.changed();
  }

  private async check(): Promise<void> {
    const now = Date.now();
    const isRecorded = this.room.state === ConnectionState.Connected && this.isRecorded();
    for (const followed of this.followed.values()) {
      // While the room is recorded, the first response shows that the link is valid, and nothing else changes.
      if (isFinished(followed.recording) || now < followed.nextAt || (isRecorded && followed.nextAt > 0)) continue;
      const wait = nextWait(followed.waited);
      followed.waited += isRecorded ? 0 : wait;
      followed.nextAt = now + wait;
      await this.update(followed);
    }
  }

  private async update(followed: Followed): Promise<void> {
    const { path } = followed.recording;
    for (const server of this.servers()) {
      let response: Response;
      try {
        response = await fetch(`${apiBase(server)}${filePath(path, '/status')}`, { cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT) });
      } catch {
        continue;
      }
      const status = response.ok ? ((await response.json()) as RecordingStatus) : undefined;
      if (response.status === 401 || (status && status.room !== this.roomName)) {
        this.followed.delete(path);
        this.store();
      } else if (!status) continue;
      else followed.recording = { path, url: this.urlOf(server, path), ...progressOf(status) };
      this.listener?.changed();
      if (followed.recording.state === 'ready' && !followed.isRestored) this.listener?.ready(followed.recording);
      followed.isRestored = false;
      return;
    }
  }

  private urlOf(server: string, path: string): string {
    return `${apiBase(server)}${path}`;
  }

  private store(): void {
    const stored: Stored = { room: this.roomName, paths: [...this.followed.keys()], own: this.own };
    try {
      sessionStorage.setItem(KEY, JSON.stringify(stored));
    } catch {
      // Without storage, a reload loses the links of recordings that have stopped.
    }
  }

  private restore(): void {
    if (this.followed.size > 0) return;
    try {
      const stored = JSON.parse(sessionStorage.getItem(KEY) ?? 'null') as Stored | null;
      if (stored?.room !== this.roomName) return;
      this.own = isRecordingPath(stored.own) ? stored.own : '';
      for (const path of stored.paths) if (isRecordingPath(path)) this.follow(path, true);
    } catch {
      // Another version of the page stored something else.
    }
  }
}
