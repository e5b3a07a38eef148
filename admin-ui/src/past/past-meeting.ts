// The requests of the page at /p/ROOM/ID, or /p/ROOM/ID/LINK for people other than the owner.
import type { PastMeeting, SentFile, ShareRequest } from '../api/routes';
import { request } from '../meet/entry';
import { call } from '../meet/my-meetings';
import { refusal } from '../meet/twirp';
import { basePath } from '../shared/base-path';

/** Timeout of a file's download, milliseconds. */
const DOWNLOAD_MS = 600_000;

const [room, id, link] = location.pathname.slice(basePath.length).split('/').slice(2);
const path = `/meet/past/${room}/${id}`;
const query = link ? `?link=${link}` : '';

export const isOwnersPage = !link;

export const readMeeting = (): Promise<PastMeeting> => call('GET', path + query);

export const filePath = (file: SentFile): string => `${path}/files/${file.id}${query}`;

export async function readFile(file: SentFile): Promise<Blob> {
  const response = await request(filePath(file), 'GET', undefined, DOWNLOAD_MS);
  if (!response.ok) throw await refusal(response);
  return response.blob();
}

export const deleteMeeting = (): Promise<void> => call('DELETE', path);

export const share = (complete: boolean): Promise<void> => call('POST', `${path}/link`, { complete } satisfies ShareRequest);

export const stopSharing = (): Promise<void> => call('DELETE', `${path}/link`);

export const deleteRecording = (recording: string): Promise<void> => call('DELETE', `/meet/recordings/${recording}`);

export const repeatTranscript = (recording: string): Promise<void> => call('POST', `/meet/recordings/${recording}/transcribe`);
