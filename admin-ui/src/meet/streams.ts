// Starts, lists and stops the live streams of the room through LiveKit's egress API.
import type { RecordingLink } from '../api/routes';
import { type Egress, isStream } from './core/streams';
import { apiBase, type RecordingLayout } from './recording';
import { post } from './twirp';

export interface Streams {
  /** Streams to `url`, or without one to a watch page on the server. */
  start(url: string | undefined, layout: RecordingLayout): Promise<Egress>;
  /** Streams of the room, also those that have ended. */
  list(): Promise<Egress[]>;
  stop(id: string): Promise<void>;
  /** Creates a link to the watch page of a stream, or returns the permanent one of a webinar. */
  watchLink(id: string): Promise<string>;
}

export function streamsOf(room: () => string, access: () => { url: string; token: string }): Streams {
  const send = <T>(path: string, request: object): Promise<T> => post<T>(apiBase(access().url) + path, access().token, request);
  const call = <T>(method: string, request: object): Promise<T> => send<T>(`/twirp/livekit.Egress/${method}`, request);
  return {
    start(url, layout) {
      const output = url === undefined ? { segment_outputs: [{}] } : { stream_outputs: [{ urls: [url] }] };
      return call<Egress>('StartRoomCompositeEgress', { room_name: room(), layout, ...output });
    },
    list: async () => ((await call<{ items?: Egress[] }>('ListEgress', { room_name: room() })).items ?? []).filter(isStream),
    stop: async (id) => void (await call('StopEgress', { egress_id: id })),
    watchLink: async (id) => {
      const { path, watch_path } = await send<RecordingLink>(`/recordings/${id}/links`, {});
      return apiBase(access().url) + (watch_path ?? path);
    },
  };
}
