// Requests the room's token from a node in development mode. Other nodes answer 404: the user pastes a token.
import type { Joined } from '../api/routes';
import { basePath } from '../shared/base-path';
import { tokenPath } from './core/params';
import { type JoinFailure, joinProblem } from './core/problems';
import type { EntryProblem } from './entry';
import { apiBase } from './recording';
import { t } from './text';

/** A token from a node in development mode has nothing else. */
export type Access = Pick<Joined, 'token'> & Partial<Joined>;

/** Timeout of a request, milliseconds. */
const TOKEN_TIMEOUT = 8000;

export type AccessResult = Access | 'needs-token' | { readonly refused: EntryProblem } | { readonly problem: string };

export async function requestToken(room: string, identity: string, name: string): Promise<AccessResult> {
  let response: Response;
  try {
    response = await fetch(basePath + tokenPath(room, identity, name), { cache: 'no-store', signal: AbortSignal.timeout(TOKEN_TIMEOUT) });
  } catch {
    return { problem: t('serverUnreachable') };
  }
  if (response.status === 404) return 'needs-token';
  if (!response.ok) {
    const text = (await response.text().catch(() => '')).slice(0, 200);
    return { problem: joinProblem({ reason: 'Other', status: response.status, message: text }) };
  }
  const body: unknown = await response.json().catch(() => undefined);
  if (typeof body !== 'object' || body === null || !('token' in body) || typeof body.token !== 'string') {
    return 'needs-token';
  }
  return { token: body.token, url: 'url' in body && typeof body.url === 'string' && body.url ? body.url : undefined };
}

/** The server's reason for refusing a join: browsers hide the response to a refused WebSocket. */
export async function refusalOf(url: string, token: string): Promise<JoinFailure | undefined> {
  try {
    const response = await fetch(`${apiBase(url)}/rtc/validate`, { headers: { authorization: `Bearer ${token}` }, signal: AbortSignal.timeout(TOKEN_TIMEOUT) });
    return response.ok ? undefined : { reason: 'Refused', status: response.status, message: await response.text() };
  } catch {
    return undefined;
  }
}
