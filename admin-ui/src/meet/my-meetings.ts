// The meetings, recordings and attendance of the user who has logged in.
import type { AttendedSession } from './core/attendance';
import type { Lock } from './core/locks';
import { request } from './entry';
import { refusal } from './twirp';

export interface MeetingSettings {
  readonly title: string;
  readonly entry: 'open' | 'waiting';
  readonly wait_for_host: boolean;
  readonly locks: readonly Lock[];
}

export interface StoredMeeting extends MeetingSettings {
  readonly room: string;
  /** The guest link, below the node's prefix. */
  readonly path: string;
}

export interface StoredRecording {
  readonly id: string;
  readonly room: string;
  readonly title: string | null;
  /** Seconds since the epoch. */
  readonly started_at: number;
  readonly duration_s: number | null;
  readonly status: 'recording' | 'preparing' | 'ready' | 'failed';
  /** The player, below the node's prefix. */
  readonly path: string | null;
}

async function call<T>(method: string, path: string, body?: object): Promise<T> {
  const response = await request(path, method, body);
  if (!response.ok) throw await refusal(response);
  return JSON.parse((await response.text()) || '{}') as T;
}

const pathOf = (room: string): string => `/meet/meetings/${encodeURIComponent(room)}`;

export const listMeetings = async (): Promise<StoredMeeting[]> => (await call<{ meetings: StoredMeeting[] }>('GET', '/meet/meetings')).meetings;

export const createMeeting = (settings: MeetingSettings): Promise<StoredMeeting> => call('POST', '/meet/meetings', settings);

export const changeMeeting = (room: string, settings: MeetingSettings): Promise<StoredMeeting> => call('PATCH', pathOf(room), settings);

export const deleteMeeting = (room: string): Promise<void> => call('DELETE', pathOf(room));

export const listRecordings = async (): Promise<StoredRecording[]> =>
  (await call<{ recordings: StoredRecording[] }>('GET', '/meet/recordings')).recordings;

export const readAttendance = async (room: string): Promise<AttendedSession[]> =>
  (await call<{ sessions: AttendedSession[] }>('GET', `${pathOf(room)}/attendance`)).sessions;
