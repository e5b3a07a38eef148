// Reads the text of a field for a room: a pasted link or invitation, the title of a meeting, or a room's name.
import { keyInFragment } from './key-link';
import { roomKey } from './params';

export type Destination<Meeting> =
  | { readonly kind: 'link'; readonly url: string }
  | { readonly kind: 'other-link' }
  | { readonly kind: 'meetings'; readonly meetings: readonly Meeting[] }
  | { readonly kind: 'name' };

/** Mail programs and address bars may leave out the scheme. */
const LINKS = /https?:\/\/[^\s<>"]+|(?:[\w-]+(?:\.[\w-]+)+|localhost)(?::\d+)?\/(?:\S*\/)?(?:m\/|meet\?)[^\s<>"]+|^\/m\/\S+/gi;
const PAGES = /\/(?:[mwrp]\/.|meet\/?\?(?:.*&)?(?:room|token)=|meet\/?#token=)/;

const simplified = (title: string): string => roomKey(title).replace(/\s+/g, ' ');

/** `base` is the URL below which the node's pages are. */
export function destinationOf<Meeting extends { readonly room: string; readonly title: string }>(
  text: string,
  own: readonly Meeting[],
  base: string,
): Destination<Meeting> {
  const wanted = simplified(text);
  const exact = own.filter(({ room, title }) => roomKey(room) === wanted || simplified(title) === wanted);
  if (exact.length > 0) return { kind: 'meetings', meetings: exact };
  const complete = (link: string): string =>
    /^https?:/i.test(link) ? link : link.startsWith('/') ? base + link : `${new URL(base).protocol}//${link}`;
  const links = [...text.trim().matchAll(LINKS)].map(([link]) => complete(link));
  const url = links.find(link => link.includes('/m/')) ?? links.find(link => PAGES.test(link));
  if (url) return { kind: 'link', url };
  // The name of a room is sent to the node, which must not get a key.
  return { kind: links.length > 0 || keyInFragment(text) !== undefined ? 'other-link' : 'name' };
}

/** The meetings whose title contains the text. */
export const similar = <Meeting extends { readonly title: string }>(text: string, own: readonly Meeting[]): Meeting[] =>
  own.filter(({ title }) => simplified(title).includes(simplified(text)));
