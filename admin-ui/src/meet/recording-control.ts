// Starts, pauses and stops the recording of the user's room, and follows its state.
import type { Room } from 'livekit-client';
import { readToken } from './core/token';
import { LiveState } from './live-state';
import {
  apiBase,
  continueRecording,
  isRecordingPaused,
  pauseRecording,
  RecordingIsStreamed,
  type RecordingLayout,
  startRecording,
  stopRecording,
} from './recording';
import { RecordingLinks } from './recording-links';
import type { Recording } from './session';
import type { RoomSharedState } from './shared-state';
import { t } from './text';

type Failure = 'recordingNotStarted' | 'recordingNotStopped' | 'recordingNotPaused' | 'recordingNotResumed';

export interface RecordingOwner {
  access(): { readonly url: string; readonly token: string };
  /** The URLs of the other nodes. */
  otherNodes(): readonly string[];
  changed(): void;
  problem(text: string): void;
  /** Shows a message in the chat of this page only. */
  notify(text: string): void;
  /** Sends a message to everybody's chat. */
  announce(text: string): Promise<void>;
}

export class RecordingControl {
  readonly liveState: LiveState;
  /** Follows the recordings of the meeting, also after its end. */
  readonly links: RecordingLinks;
  private isPaused = false;
  private wasRecorded = false;

  constructor(
    private readonly room: Room,
    shared: RoomSharedState,
    private readonly owner: RecordingOwner,
  ) {
    const urls = (): string[] => [owner.access().url, ...owner.otherNodes()];
    this.liveState = new LiveState(room, shared, () => this.recordingChanged());
    this.links = new RecordingLinks(room, urls, () => this.liveState.isRecorded);
    this.links.listen({
      changed: () => owner.changed(),
      ready: ({ url }) => owner.notify(t('recordingReady', { link: url })),
    });
  }

  get isAllowed(): boolean {
    return readToken(this.owner.access().token)?.mayRecord ?? false;
  }

  get state(): Recording {
    if (this.liveState.isRecorded) return 'on';
    return this.isPaused ? 'paused' : 'off';
  }

  start(layout: RecordingLayout, isShared: boolean): Promise<void> {
    return this.control(async (url, token, room) => {
      const path = await startRecording(url, token, room, layout);
      if (!path) return;
      const place = t('recordingPlace', { link: `${apiBase(url)}${path}` });
      const isPublished = await this.links.add(path, isShared);
      if (isShared && !isPublished) await this.owner.announce(place);
      this.owner.notify(place);
    }, 'recordingNotStarted');
  }

  continue(): Promise<void> {
    return this.control(continueRecording, 'recordingNotStarted');
  }

  stop(): Promise<void> {
    return this.control(stopRecording, 'recordingNotStopped');
  }

  setPaused(paused: boolean): Promise<void> {
    return this.control((url, token, room) => pauseRecording(url, token, room, paused), paused ? 'recordingNotPaused' : 'recordingNotResumed');
  }

  /** LiveKit has no event for a paused recording: clients that may record request the state. */
  async updatePaused(): Promise<void> {
    if (!this.isAllowed) return;
    const { url, token } = this.owner.access();
    const isPaused = !this.liveState.isRecorded && (await isRecordingPaused(url, token, this.room.name).catch(() => false));
    if (isPaused === this.isPaused) return;
    this.isPaused = isPaused;
    this.owner.changed();
  }

  private recordingChanged(): void {
    const { isRecorded } = this.liveState;
    this.owner.changed();
    if (isRecorded === this.wasRecorded) return;
    this.wasRecorded = isRecorded;
    this.links.collect();
    const withdraw = (): unknown => this.links.withdraw().catch((error: unknown) => console.warn('withdrawing a link', error));
    void this.updatePaused().then(() => this.state === 'off' && withdraw());
  }

  private async control(act: (url: string, token: string, room: string) => Promise<void>, failure: Failure): Promise<void> {
    const { url, token } = this.owner.access();
    try {
      await act(url, token, this.room.name);
      await this.updatePaused();
    } catch (error) {
      console.warn('recording', error);
      this.owner.problem(t(error instanceof RecordingIsStreamed ? 'recordingIsStreamed' : failure));
    }
  }
}
