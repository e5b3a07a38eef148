// People who come from an application. Their token moves from the address, where it would be copied and shared, into the history's entry.
import type { Welcome } from '../api/routes';
import { basePath } from '../shared/base-path';
import { type PageOptions, pageOptions } from './core/page-options';
import { claimsOf } from './core/token';
import { jitsiOptions, jitsiRoom, readFragment } from './jitsi/link';

interface Secrets {
  readonly token?: string | undefined;
  /** Jitsi's token. */
  readonly jwt?: string | undefined;
  /** Why the meeting is over for the user. */
  readonly ended?: string;
}

export interface Arrival extends Secrets {
  /** Whether the address had a token, so that this is no reload of an earlier meeting. */
  readonly isNew: boolean;
  /** The room of a Jitsi link. */
  readonly jitsiRoom: string | undefined;
  readonly page: PageOptions;
}

/** Interval at which people outside an application's meeting keep it open, milliseconds. */
const KEEP_OPEN_MS = 20_000;

export function readArrival(): Arrival {
  const address = new URL(location.href);
  const room = jitsiRoom(address.pathname, basePath);
  const name = room ? 'jwt' : 'token';
  const pairs = address.hash.slice(1).split('&');
  const inFragment = new URLSearchParams(pairs.join('&')).get(name)?.replaceAll('"', '');
  const given = (address.searchParams.get(name) ?? inFragment)?.trim();
  if (given) {
    address.searchParams.delete(name);
    address.hash = pairs.filter(pair => !pair.startsWith(`${name}=`)).join('&');
    history.replaceState({ [name]: given }, '', address);
  }
  // A link that differs only in its fragment loads no page.
  addEventListener('hashchange', () => location.hash.includes(`${name}=`) && location.reload());
  const secrets = (history.state ?? {}) as Secrets;
  const page = room ? jitsiOptions(room, readFragment(address.hash), claimsOf(secrets.jwt ?? '')) : pageOptions(claimsOf(secrets.token ?? '')?.page);
  return { ...secrets, isNew: Boolean(given), jitsiRoom: room, page };
}

export const jitsiToken = (): string | undefined => (history.state as Secrets | null)?.jwt;

/** After this, a reload shows the end of the meeting, and does not open its room again. */
export function rememberEnd(reason: string): void {
  const { token, jwt } = (history.state ?? {}) as Secrets;
  if (token ?? jwt) history.replaceState({ ...history.state, ended: reason }, '');
}

/** The state of an application's meeting; `undefined` if the server does not answer. */
export async function readWelcome(token: string): Promise<Welcome | undefined> {
  try {
    const response = await fetch(`${basePath}/meet/welcome`, { headers: { authorization: `Bearer ${token}` }, signal: AbortSignal.timeout(8000) });
    return response.ok ? ((await response.json()) as Welcome) : undefined;
  } catch {
    return undefined;
  }
}

/** Keeps an empty meeting from expiring while the user tests the devices or waits for a host. */
export function keepOpen(token: string, isOutside: () => boolean): void {
  setInterval(() => isOutside() && readWelcome(token), KEEP_OPEN_MS);
}
