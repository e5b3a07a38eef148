// The meetings, past meetings and attendance of the user who has logged in.
import type { Lock } from '../api/room';
import type { AttendedSession } from './core/attendance';
import type { DialIn } from './core/dial-in';
import type { Schedule } from './core/schedule';
import { request } from './entry';
import { refusal } from './twirp';

export interface MeetingSettings {
  readonly title: string;
  readonly entry: 'open' | 'waiting';
  readonly wait_for_host: boolean;
  readonly locks: readonly Lock[];
  readonly webinar: boolean;
  readonly keep_content: boolean;
  readonly schedule: Schedule | null;
  /** Such as `password:bob`, `email:cem@example.org` or `group:staff`. Only the owner changes them. */
  readonly co_owners?: readonly string[];
}

export interface StoredMeeting extends MeetingSettings {
  readonly room: string;
  /** `false` for a co-owner. */
  readonly is_owner?: boolean;
  /** The guest link, below the node's prefix. */
  readonly path: string;
  readonly watch_path: string | null;
  readonly dial_in?: DialIn | null;
  /** Seconds since the epoch. */
  readonly next_start: number | null;
}

interface PastRow {
  readonly id: string;
  readonly title: string;
  /** Seconds since the epoch. */
  readonly started_at: number;
  readonly participants: number | null;
  readonly recordings: number;
  readonly shared: boolean;
  readonly path: string;
}

export interface PastList {
  readonly past: readonly PastRow[];
  readonly next: number | null;
}

/** Timeout of a deletion, which waits for all disks, milliseconds. */
const DELETE_MS = 300_000;

export async function call<T>(method: string, path: string, body?: object): Promise<T> {
  const response = await request(path, method, body, method === 'DELETE' ? DELETE_MS : undefined);
  if (!response.ok) throw await refusal(response);
  return JSON.parse((await response.text()) || '{}') as T;
}

const pathOf = (room: string): string => `/meet/meetings/${encodeURIComponent(room)}`;

export const listMeetings = async (): Promise<StoredMeeting[]> => (await call<{ meetings: StoredMeeting[] }>('GET', '/meet/meetings')).meetings;

export const createMeeting = (settings: MeetingSettings): Promise<StoredMeeting> => call('POST', '/meet/meetings', settings);

export const changeMeeting = (room: string, settings: MeetingSettings): Promise<StoredMeeting> => call('PATCH', pathOf(room), settings);

export const deleteMeeting = (room: string): Promise<void> => call('DELETE', `${pathOf(room)}?erase=true`);

export const listPast = (before?: number | null): Promise<PastList> => call('GET', before ? `/meet/past?before=${before}` : '/meet/past');

export const roomExists = async (room: string): Promise<boolean> =>
  (await call<{ exists: boolean }>('GET', `/meet/exists?${new URLSearchParams({ room })}`)).exists;

export const readAttendance = async (room: string): Promise<AttendedSession[]> =>
  (await call<{ sessions: AttendedSession[] }>('GET', `${pathOf(room)}/attendance`)).sessions;
