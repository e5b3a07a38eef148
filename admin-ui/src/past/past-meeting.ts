// The requests of the page at /p/ROOM/ID, or /p/ROOM/ID/LINK for people other than the owner.
import type { PastMeeting, ShareRequest } from '../api/routes';
import { call } from '../meet/my-meetings';
import { basePath } from '../shared/base-path';

const [room, id, link] = location.pathname.slice(basePath.length).split('/').slice(2);
const path = `/meet/past/${room}/${id}`;

export const isOwnersPage = !link;

export const readMeeting = (): Promise<PastMeeting> => call('GET', link ? `${path}?link=${link}` : path);

export const deleteMeeting = (): Promise<void> => call('DELETE', path);

export const share = (complete: boolean): Promise<void> => call('POST', `${path}/link`, { complete } satisfies ShareRequest);

export const stopSharing = (): Promise<void> => call('DELETE', `${path}/link`);

export const deleteRecording = (recording: string): Promise<void> => call('DELETE', `/meet/recordings/${recording}`);

export const repeatTranscript = (recording: string): Promise<void> => call('POST', `/meet/recordings/${recording}/transcribe`);
