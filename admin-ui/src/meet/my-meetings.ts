// The meetings, past meetings and attendance of the user who has logged in.
import type { AttendedSession, Existence, MeetingList, OwnMeeting, PastList, SessionList, SettingsRequest } from '../api/routes';
import { request } from './entry';
import { refusal } from './twirp';

/** The form sends all settings, but the co-owners only if they have changed. */
export type MeetingSettings = Required<Omit<SettingsRequest, 'co_owners'>> & Pick<SettingsRequest, 'co_owners'>;

/** Timeout of a deletion, which waits for all disks, milliseconds. */
const DELETE_MS = 300_000;

export async function call<T>(method: string, path: string, body?: object): Promise<T> {
  const response = await request(path, method, body, method === 'DELETE' ? DELETE_MS : undefined);
  if (!response.ok) throw await refusal(response);
  return JSON.parse((await response.text()) || '{}') as T;
}

const pathOf = (room: string): string => `/meet/meetings/${encodeURIComponent(room)}`;

export const listMeetings = async (): Promise<OwnMeeting[]> => (await call<MeetingList>('GET', '/meet/meetings')).meetings;

export const createMeeting = (settings: MeetingSettings): Promise<OwnMeeting> => call('POST', '/meet/meetings', settings);

export const changeMeeting = (room: string, settings: MeetingSettings): Promise<OwnMeeting> => call('PATCH', pathOf(room), settings);

export const deleteMeeting = (room: string): Promise<void> => call('DELETE', `${pathOf(room)}?erase=true`);

export const listPast = (before?: number | null): Promise<PastList> => call('GET', before ? `/meet/past?before=${before}` : '/meet/past');

export const roomExists = async (room: string): Promise<boolean> =>
  (await call<Existence>('GET', `/meet/exists?${new URLSearchParams({ room })}`)).exists;

export const readAttendance = async (room: string): Promise<AttendedSession[]> =>
  (await call<SessionList>('GET', `${pathOf(room)}/attendance`)).sessions;
