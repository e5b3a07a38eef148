// Finds the key of a meeting: in the page's address, in this tab, or among those that this browser has created.
import { recall, remember } from '../../shared/store';
import { isKey, keyInFragment, keyInText, withKey } from '../core/key-link';
import { MeetingKey } from './meeting-key';

export type KeyProblem = 'missing' | 'wrong' | 'unused' | 'browser';

/** A login at a provider returns without the fragment. */
const IN_TAB = 'starling.key';

/** Whether the browser can encrypt frames and texts. Pages without HTTPS have no `crypto.subtle`. */
export function canEncrypt(): boolean {
  const hasStreams = 'RTCRtpSender' in globalThis && 'createEncodedStreams' in RTCRtpSender.prototype;
  return (hasStreams || 'RTCRtpScriptTransform' in globalThis) && 'Worker' in globalThis && crypto.subtle !== undefined;
}

/** The keys that this page has created. The browser may refuse to store them. */
const created = new Map<string, string>();

export const ownKey = (check: string): string | undefined => created.get(check) ?? recall(`key.${check}`);

export function rememberOwnKey({ check, text }: MeetingKey): void {
  created.set(check, text);
  remember(`key.${check}`, text);
}

function inTab<Result>(act: (storage: Storage) => Result): NonNullable<Result> | undefined {
  try {
    return act(sessionStorage) ?? undefined;
  } catch {
    return undefined;
  }
}

/** Keeps the key of the address for this tab, and starts again when the user opens a link with another key. */
export function watchKey(): void {
  const given = keyInFragment(location.hash);
  if (given) inTab(storage => storage.setItem(IN_TAB, given));
  // A link that differs only in its fragment loads no page.
  addEventListener('hashchange', ({ oldURL, newURL }) => keyInFragment(oldURL) !== keyInFragment(newURL) && location.reload());
}

/** Puts the key of a pasted link into the page's address. */
export function enterKey(pasted: string): void {
  history.replaceState(history.state, '', withKey(location.href, encodeURIComponent(keyInText(pasted))));
}

/**
 * The key for a meeting with this key check, which is `null` for a meeting without encryption, and `undefined` if it is not known yet.
 * A link with a key never leads to a call without encryption, whatever the node answers.
 */
export async function findKey(check: string | null | undefined): Promise<MeetingKey | KeyProblem | undefined> {
  const given = keyInFragment(location.hash);
  if (given === undefined && !check) return undefined;
  if (check === null) return 'unused';
  if (!canEncrypt()) return 'browser';

  const candidates = given === undefined ? [ownKey(check ?? ''), inTab(storage => storage.getItem(IN_TAB))] : [given];
  for (const text of candidates) {
    const key = text && isKey(text) ? await MeetingKey.from(text) : undefined;
    if (key && (check === undefined || key.check === check)) return key;
  }
  return given === undefined ? 'missing' : 'wrong';
}
