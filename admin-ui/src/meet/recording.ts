// Starts, pauses and stops recordings through LiveKit's egress API and Starling's additions to it, with the meeting's
// token.
import type { RecordingLink } from '../api/routes';
import { type Egress, hasFile, isOnlyRecording } from './core/streams';
import { post } from './twirp';

/** Base URL of the HTTP API on the server with the WebSocket or HTTP URL `url`. */
export function apiBase(url: string): string {
  return url.replace(/^ws/, 'http').replace(/\/+$/, '');
}

function call(url: string, token: string, method: string, request: object, service = 'livekit'): Promise<unknown> {
  return post(`${apiBase(url)}/twirp/${service}.Egress/${method}`, token, request);
}

/** Layouts of a recording, with LiveKit's names; `audio-only` is LiveKit's option `audio_only`. */
export const LAYOUTS = ['grid', 'speaker', 'single-speaker', 'audio-only'] as const;
export type RecordingLayout = (typeof LAYOUTS)[number];

/** Starts a recording, and returns the path at which it will be watched; `undefined` if the server makes no links. */
export async function startRecording(url: string, token: string, room: string, layout: RecordingLayout): Promise<string | undefined> {
  const picture = layout === 'audio-only' ? { audio_only: true } : { layout };
  const { egress_id } = (await call(url, token, 'StartRoomCompositeEgress', { room_name: room, ...picture })) as Egress;
  try {
    return (await post<RecordingLink>(`${apiBase(url)}/recordings/${egress_id}/links`, token, {})).path;
  } catch (error) {
    console.warn('no link to the recording', error);
    return undefined;
  }
}

/** Starts or continues the recording of an application's meeting, whose options the server chooses. */
export async function continueRecording(url: string, token: string, room: string): Promise<void> {
  await call(url, token, 'StartRoomCompositeEgress', { room_name: room });
}

/** Egresses of the room that have not ended. */
async function running(url: string, token: string, room: string): Promise<Egress[]> {
  const listed = (await call(url, token, 'ListEgress', { room_name: room, active: true })) as { items?: Egress[] };
  return (listed.items ?? []).filter((item) => item.status === 'EGRESS_ACTIVE' || item.status === undefined);
}

/** A recording continues because its egress is also a live stream. */
export class RecordingIsStreamed extends Error {}

/** Calls a method for all recordings of the room, and leaves its live streams alone. */
async function control(url: string, token: string, room: string, method: string, service?: string): Promise<void> {
  const egresses = await running(url, token, room);
  for (const { egress_id } of egresses.filter(isOnlyRecording)) await call(url, token, method, { egress_id }, service);
  if (egresses.some((egress) => hasFile(egress) && !isOnlyRecording(egress))) throw new RecordingIsStreamed();
}

/** Stops all recordings of the room. */
export function stopRecording(url: string, token: string, room: string): Promise<void> {
  return control(url, token, room, 'StopEgress');
}

/** Pauses or resumes all recordings of the room. */
export function pauseRecording(url: string, token: string, room: string, paused: boolean): Promise<void> {
  return control(url, token, room, paused ? 'PauseEgress' : 'ResumeEgress', 'starling');
}

/** Whether a recording of the room is paused; the room does not count as recorded then. */
export async function isRecordingPaused(url: string, token: string, room: string): Promise<boolean> {
  return (await running(url, token, room)).some((item) => item.details === 'paused');
}
