// Reads the parameters of the page's address and builds addresses.
import { keyInFragment, withKey } from './key-link';

export interface Params {
  readonly room: string;
  /** The room's name is used as it is: scripts and other clients may depend on its case. */
  readonly exact: boolean;
  readonly name: string;
  readonly identity: string | undefined;
  readonly token: string | undefined;
  readonly autojoin: boolean;
  /** `undefined`: the LiveKit client decides. */
  readonly singlePeerConnection: boolean | undefined;
  readonly adaptiveStream: boolean;
  readonly mic: boolean;
  readonly camera: boolean;
  /** An application shows the page in a frame and controls it. */
  readonly embed: boolean;
  readonly theme: string;
  readonly language: string;
  /** Parts of the page that are hidden. */
  readonly hide: readonly string[];
}

/** Longest room name or identity that is sent, characters; LiveKit's own limit is 256. */
const NAME_MAX = 256;

const flag = (value: string | null): boolean | undefined =>
  value === null || value === '' ? undefined : value !== '0' && value !== 'false';

export function readParams(search: string): Params {
  const query = new URLSearchParams(search);
  const text = (key: string): string => (query.get(key) ?? '').trim().slice(0, NAME_MAX);
  return {
    room: text('room'),
    exact: (flag(query.get('exact')) ?? false) || (flag(query.get('autojoin')) ?? false),
    name: text('name'),
    identity: text('identity') || undefined,
    token: query.get('token')?.trim() || undefined,
    autojoin: flag(query.get('autojoin')) ?? false,
    singlePeerConnection: flag(query.get('single')),
    adaptiveStream: flag(query.get('adaptive')) ?? true,
    mic: flag(query.get('mic')) ?? true,
    camera: flag(query.get('cam')) ?? true,
    embed: flag(query.get('embed')) ?? false,
    theme: text('theme'),
    language: text('lang'),
    hide: text('hide').split(',').filter(Boolean),
  };
}

/** The name under which people meet who write it with other cases or outer spaces. */
export function roomKey(name: string): string {
  return name.normalize('NFC').trim().toLowerCase();
}

/** A link for other participants: the room without the user's name and token. `short`: the server needs no token. */
export function inviteLink(origin: string, room: string, short = false, title = room): string {
  // The link keeps the case in which the name was typed, and leads to the same room.
  const name = encodeURIComponent(roomKey(title) === room ? title : room);
  if (short && room === roomKey(room)) return `${origin}/m/${name}`;
  return `${origin}/meet?room=${name}${room === roomKey(room) ? '' : '&exact=1'}`;
}

/** The page's address with the room of the meeting, for a reload or a copy. `base` is the path below which the node's pages are. */
export function addressOf(href: string, room: string, base = ''): string {
  const address = new URL(href);
  if (address.pathname.startsWith(`${base}/m/`)) return withKey(`${address.origin}${address.pathname}`, keyInFragment(address.hash));
  address.searchParams.set('room', room);
  if (room === roomKey(room)) address.searchParams.delete('exact');
  else address.searchParams.set('exact', '1');
  return address.href;
}

export function tokenPath(room: string, identity: string, name: string): string {
  return `/meet/token?${new URLSearchParams({ room, identity, name })}`;
}

/** The signalling address of the node that served the page. */
export function signalUrl(origin: string): string {
  return origin.replace(/^http/, 'ws');
}

/** An identity from the name and a random part: `ana-lopez-x7k2`. */
export function makeIdentity(name: string, random: string): string {
  const slug = name
    .normalize('NFKD')
    .replace(/\p{M}+/gu, '')
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]+/gu, '-')
    .replace(/^-+|-+$/g, '')
    .slice(0, 40);
  return `${slug || 'guest'}-${random}`;
}
