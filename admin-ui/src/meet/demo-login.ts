// The login of `meetings.demo`. It belongs to a tab, so that one browser can be the host and several guests.
import { newId } from '../shared/new-id';

const HOST = 'starling.demo.host';
const SECRET = 'starling.demo.secret';

/** A frame on another site may have no storage. */
function tabStorage(): Storage | undefined {
  try {
    return sessionStorage;
  } catch {
    return undefined;
  }
}

/** `undefined` in a new tab. */
export function isDemoHost(): boolean | undefined {
  const stored = tabStorage()?.getItem(HOST);
  return stored ? stored === 'true' : undefined;
}

export const setDemoHost = (isHost: boolean): void => tabStorage()?.setItem(HOST, String(isHost));

/** Replaces the browser's secret, with which a second tab would take the place of the first one. */
export function tabSecret(): string {
  const secret = tabStorage()?.getItem(SECRET) ?? newId();
  tabStorage()?.setItem(SECRET, secret);
  return secret;
}
