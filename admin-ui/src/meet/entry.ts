// Access to meetings without a token from an application: logins, links, and the exchange of both for a token.
import type { CreatedLink, Entrance, JoinRequest, Joined, LinkRequest, Login, RefusalCode, Role, Telephone } from '../api/routes';
import { basePath } from '../shared/base-path';
import { newId } from '../shared/new-id';
import { recall, remember } from '../shared/store';
import type { Access } from './access';
import { applyBrand } from './brand.svelte';
import { withKey } from './core/key-link';
import { joinProblem } from './core/problems';
import { readToken } from './core/token';
import { isDemoHost, setDemoHost } from './demo-login';
import { apiBase } from './recording';
import { t } from './text';
import { post } from './twirp';

/** Timeout of a request, milliseconds. */
const TIMEOUT = 8000;

/** Reasons for which the server refuses a link, or requests one or a login. */
export const ENTRY_PROBLEMS = ['link_expired', 'link_withdrawn', 'link_invalid', 'link_required', 'login_required'] as const satisfies RefusalCode[];
export type EntryProblem = (typeof ENTRY_PROBLEMS)[number];

/** For each reason, the keys of its heading and its advice. */
export const ENTRY_TEXTS = {
  link_expired: ['linkExpired', 'askForLink'],
  link_withdrawn: ['linkWithdrawn', 'askForLink'],
  link_invalid: ['linkInvalid', 'linkInvalidText'],
  link_required: ['linkRequired', 'askForLink'],
  login_required: ['loginRequired', undefined],
} as const;

/** A meeting in the path of the page, `/m/ROOM/LINK` or `/m/ROOM`. */
export interface MeetingPath {
  readonly room: string;
  readonly link: string | undefined;
}

/** `base` is the path below which the node's pages are. */
export function meetingPath(pathname: string, base = ''): MeetingPath | undefined {
  const [, start, room, link] = pathname.slice(base.length).split('/');
  if (start !== 'm' || !room) return undefined;
  try {
    return { room: decodeURIComponent(room), link: link || undefined };
  } catch {
    return undefined;
  }
}

export const calendarPath = ({ room, link }: MeetingPath): string =>
  `${basePath}/meet/meetings/${encodeURIComponent(room)}/calendar.ics${link ? `?link=${link}` : ''}`;

export async function request(path: string, method: string, body?: object, timeout = TIMEOUT): Promise<Response> {
  const response = await fetch(`${basePath}${path}`, {
    method,
    cache: 'no-store',
    signal: AbortSignal.timeout(timeout),
    headers: { ...(body && { 'content-type': 'application/json' }), ...(isDemoHost() && { 'x-starling-demo': '1' }) },
    ...(body ? { body: JSON.stringify(body) } : {}),
  });
  // A captive portal answers every request with its own page.
  if (response.ok && response.headers.get('content-type')?.startsWith('text/html')) throw new TypeError(`${path} was answered with a web page`);
  return response;
}

/** `undefined` if the server has no such access, or does not respond. */
export async function readEntry(meeting: MeetingPath | undefined): Promise<Entrance | undefined> {
  const query = new URLSearchParams(meeting ? { room: meeting.room, ...(meeting.link ? { link: meeting.link } : {}) } : {});
  try {
    const response = await request(`/meet/session?${query}`, 'GET');
    const entry = response.ok ? ((await response.json()) as Entrance) : undefined;
    if (entry?.brand) applyBrand(entry.brand);
    return entry?.access === 'off' ? undefined : entry;
  } catch {
    return undefined;
  }
}

/** The error message of a login at the OpenID Connect provider, which the address has once. */
export function takeLoginFailure(): 'loginFailed' | 'loginRefused' | undefined {
  const address = new URL(location.href);
  const result = address.searchParams.get('login');
  if (!result) return undefined;
  address.searchParams.delete('login');
  history.replaceState(null, '', address);
  return result === 'refused' ? 'loginRefused' : 'loginFailed';
}

/** A secret from which the server derives the user's identity, so that opening a link again does not make a new participant. */
function browserSecret(): string {
  const secret = recall('browser') ?? (history.state as { browser?: string } | null)?.browser ?? newId();
  remember('browser', secret);
  // A frame on another site may have no storage.
  if (!recall('browser')) history.replaceState({ ...history.state, browser: secret }, '');
  return secret;
}

/** A token for the room, by the link, by the login, by Jitsi's token, or for everybody. */
export async function enter(room: string, name: string, pass: Partial<Record<'link' | 'jwt' | 'title' | 'browser', string | undefined>>): Promise<Access | { readonly refused: EntryProblem } | { readonly problem: string }> {
  let response: Response;
  try {
    response = await request('/meet/join', 'POST', { room, name, ...pass, browser: pass.browser ?? browserSecret() } satisfies JoinRequest);
  } catch {
    return { problem: t('serverUnreachable') };
  }
  const text = await response.text().catch(() => '');
  if (response.ok) return JSON.parse(text) as Joined;
  const refused = ENTRY_PROBLEMS.find((code) => text.includes(`"${code}"`));
  return refused ? { refused } : { problem: joinProblem({ reason: 'Other', status: response.status, message: text.slice(0, 200) }) };
}

/** Returns the error message, if any. */
export async function logIn(user: string, password: string): Promise<string | undefined> {
  try {
    const { ok, status } = await request('/meet/session', 'POST', { user, password } satisfies Login);
    if (ok) return undefined;
    return t(status === 401 ? 'loginWrong' : status === 429 ? 'loginLimited' : 'loginFailed');
  } catch {
    return t('serverUnreachable');
  }
}

export async function logOut(): Promise<void> {
  if (isDemoHost()) setDemoHost(false);
  await request('/meet/session', 'DELETE').catch(() => undefined);
}

/** Links that the host of a meeting creates and withdraws. */
export interface Invitations {
  /** Creates a link that is valid for some seconds. */
  create(role: Role, seconds: number): Promise<string>;
  /** A co-host creates no host links, which would outlast the role. */
  mayInviteHosts(): boolean;
  /** Withdraws all links of the meeting. */
  withdraw(): Promise<void>;
  telephone(): Promise<Telephone>;
  /** Resolves when the guest answers. */
  callGuest(number: string): Promise<void>;
}

/** Longer than a phone rings, milliseconds. */
const CALL_TIMEOUT = 90_000;

export function invitations(room: string, access: () => { url: string; token: string }, key: string | undefined): Invitations {
  const firstUrl = access().url;
  const call = async <T>(path: string, body: object, timeoutMs?: number): Promise<T> => {
    const { url, token } = access();
    return post(apiBase(url) + path, token, { room, ...body }, timeoutMs);
  };
  return {
    async create(role, seconds) {
      const { path } = await call<CreatedLink>('/meet/links', { role, expires_s: seconds } satisfies Omit<LinkRequest, 'room'>);
      // Others reach the cluster by the name that this browser uses, unless that node has died.
      const base = access().url === firstUrl ? location.origin + basePath : apiBase(access().url);
      return withKey(base + path, key);
    },
    mayInviteHosts: () => !readToken(access().token)?.isCohost,
    withdraw: async () => void (await call('/meet/links/withdraw', {})),
    telephone: () => call('/meet/telephone', {}),
    callGuest: (number) => call('/meet/telephone/call', { number }, CALL_TIMEOUT),
  };
}
