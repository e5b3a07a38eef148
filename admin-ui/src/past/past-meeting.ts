// The requests of the page at /p/ROOM/ID, or /p/ROOM/ID/LINK for people other than the owner.
import type { AttendedSession } from '../meet/core/attendance';
import type { RecordingState } from '../meet/core/recordings';
import { call } from '../meet/my-meetings';
import { basePath } from '../shared/base-path';

/** Times are seconds since the epoch. */
export interface Post {
  readonly at: number;
  readonly name: string;
  readonly text: string;
}

export interface PollResult {
  readonly question: string;
  readonly options: readonly (readonly [text: string, votes: number])[];
  readonly voters: number;
}

export interface RoomContent {
  /** 0 for the main room. */
  readonly breakout: number;
  readonly chat: readonly Post[];
  readonly notes: string;
  readonly polls: readonly PollResult[];
  readonly questions: readonly Post[];
  readonly expires_at: number | null;
}

export interface PastRecording {
  readonly id: string;
  readonly breakout: number;
  readonly status: RecordingState;
  readonly path: string | null;
  readonly links_withdrawn: boolean;
  readonly expires_at: number | null;
}

export interface PastMeeting {
  readonly title: string;
  readonly started_at: number;
  readonly ended_at: number | null;
  readonly running: boolean;
  /** `false` for a co-owner, who deletes nothing. */
  readonly is_owner?: boolean;
  readonly recordings: readonly PastRecording[];
  readonly rooms: readonly RoomContent[];
  readonly people: AttendedSession['people'] | null;
  readonly people_expire_at: number | null;
  readonly link?: { readonly path: string; readonly complete: boolean } | null;
}

const [room, id, link] = location.pathname.slice(basePath.length).split('/').slice(2);
const path = `/meet/past/${room}/${id}`;

export const isOwnersPage = !link;

export const readMeeting = (): Promise<PastMeeting> => call('GET', link ? `${path}?link=${link}` : path);

export const deleteMeeting = (): Promise<void> => call('DELETE', path);

export const share = (complete: boolean): Promise<void> => call('POST', `${path}/link`, { complete });

export const stopSharing = (): Promise<void> => call('DELETE', `${path}/link`);

export const deleteRecording = (recording: string): Promise<void> => call('DELETE', `/meet/recordings/${recording}`);

export const repeatTranscript = (recording: string): Promise<void> => call('POST', `/meet/recordings/${recording}/transcribe`);
