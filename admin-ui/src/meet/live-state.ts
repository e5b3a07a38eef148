// Whether the room is live, and whether it is recorded. LiveKit's recording flag is set for both; the room's host has the difference.
import { type Room, RoomEvent } from 'livekit-client';
import type { LiveState as State } from '../api/room';
import type { SharedState } from './shared-state';

export class LiveState {
  private state: State | undefined;
  /** Number of requests and events, by which a late response is recognised. */
  private version = 0;

  constructor(
    private readonly room: Room,
    private readonly shared: SharedState,
    private readonly changed: () => void,
  ) {
    shared.on('live', (event) => (event ? this.update(event) : this.refresh()));
    shared.onConnected(() => this.refresh());
    room.on(RoomEvent.RecordingStatusChanged, () => {
      if (!this.state?.has_streams) this.state = undefined;
      changed();
      this.refresh();
    });
  }

  get isLive(): boolean {
    return this.room.isRecording && this.state?.live === true;
  }

  /** Without the host's response, the flag counts as a recording. */
  get isRecorded(): boolean {
    return this.room.isRecording && (this.state?.recording ?? true);
  }

  /** Requests the state: events may have been missed. */
  refresh(): void {
    const version = ++this.version;
    if (!this.room.isRecording) return;
    const apply = (state: State | undefined): void => {
      if (version === this.version) this.update(state);
    };
    this.shared.request('live/state', {}).then(apply, () => apply(undefined));
  }

  private update(state: State | undefined): void {
    this.version += 1;
    this.state = state;
    this.changed();
  }
}
