// Asks the server whether a room is recorded or streamed while the user is outside it, and so receives none of its events.
import type { PreviewRequest } from '../api/routes';
import { basePath } from '../shared/base-path';
import { jitsiToken } from './arrival';
import { readParams, roomKey } from './core/params';
import { NO_SIGNS, type Signs } from './core/signs';
import { tokenProblem } from './core/token';
import { meetingPath, request } from './entry';
import type { Lobby } from './state/lobby.svelte';
import { ApiError, post, refusal } from './twirp';

/** Pause between two requests, milliseconds. */
const REFRESH_MS = 4000;
/** Pause before the first request, milliseconds: the user may still be typing the room's name. */
const TYPING_MS = 200;

export type ReadSigns = () => Promise<Signs>;

/** The request for the meeting that the lobby would join now. */
export function lobbySigns(lobby: Lobby): ReadSigns | undefined {
  if (lobby.needsToken) {
    const token = lobby.token.trim();
    return tokenProblem(token, Date.now()) ? undefined : () => post(`${basePath}/meet/room/live/preview`, token, {});
  }
  const [typed, link, params] = [lobby.room.trim(), meetingPath(location.pathname, basePath)?.link, readParams(location.search)];
  if (!typed) return undefined;
  const room = link || (params.exact && typed === params.room) ? typed : roomKey(typed);
  return async () => {
    const response = await request('/meet/live', 'POST', { room, link, jwt: jitsiToken() } satisfies PreviewRequest);
    if (!response.ok) throw await refusal(response);
    return (await response.json()) as Signs;
  };
}

/** Repeats the request until the returned function is called. `show` gets `undefined` while the server does not answer. */
export function watchSigns(read: ReadSigns, show: (signs: Signs | undefined) => void): () => void {
  let isWatched = true;
  let timer = setTimeout(refresh, TYPING_MS);
  async function refresh(): Promise<void> {
    // A user who is refused cannot join either, and older servers lack the request.
    const signs = await read().catch((error: unknown) => (error instanceof ApiError && error.status < 500 ? NO_SIGNS : undefined));
    if (!isWatched) return;
    show(signs);
    timer = setTimeout(refresh, REFRESH_MS);
  }
  return () => {
    isWatched = false;
    clearTimeout(timer);
    show(NO_SIGNS);
  };
}
