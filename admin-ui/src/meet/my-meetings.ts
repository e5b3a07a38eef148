// The meetings, past meetings and attendance of the user who has logged in.
import type { AttendedSession, Existence, MeetingList, OwnMeeting, PastList, SessionList, SettingsRequest } from '../api/routes';
import { basePath } from '../shared/base-path';
import { withKey } from './core/key-link';
import { ownKey, rememberOwnKey } from './encryption/key-store';
import { MeetingKey } from './encryption/meeting-key';
import { request } from './entry';
import { refusal } from './twirp';

/** The form sends all settings, but the co-owners only if they have changed. */
export type MeetingSettings = Required<Omit<SettingsRequest, 'co_owners' | 'key_check'>> & Pick<SettingsRequest, 'co_owners'>;

export const DEFAULT_SETTINGS: MeetingSettings = {
  title: '',
  entry: 'waiting',
  wait_for_host: true,
  locks: [],
  webinar: false,
  keep_content: true,
  schedule: null,
};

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

/** Creates an end-to-end encrypted meeting, whose key stays in this browser. */
export async function createEncrypted(settings: MeetingSettings): Promise<OwnMeeting> {
  const key = await MeetingKey.create();
  // First, because the meeting may exist although its response is lost.
  rememberOwnKey(key);
  return call('POST', '/meet/meetings', { ...settings, webinar: false, keep_content: false, key_check: key.check } satisfies SettingsRequest);
}

/** The guest link, with the key of an encrypted meeting if this browser has it. */
export const linkOf = ({ path, key_check }: OwnMeeting): string =>
  withKey(location.origin + basePath + path, key_check ? ownKey(key_check) : undefined);

/** Whether guests could not join with the link that this browser can make. */
export const lacksKey = ({ key_check }: OwnMeeting): boolean => Boolean(key_check && !ownKey(key_check));

export const changeMeeting = (room: string, settings: MeetingSettings): Promise<OwnMeeting> => call('PATCH', pathOf(room), settings);

export const deleteMeeting = (room: string): Promise<void> => call('DELETE', `${pathOf(room)}?erase=true`);

export const listPast = (before?: number | null): Promise<PastList> => call('GET', before ? `/meet/past?before=${before}` : '/meet/past');

export const roomExists = async (room: string): Promise<boolean> =>
  (await call<Existence>('GET', `/meet/exists?${new URLSearchParams({ room })}`)).exists;

export const readAttendance = async (room: string): Promise<AttendedSession[]> =>
  (await call<SessionList>('GET', `${pathOf(room)}/attendance`)).sessions;
