// Finds another node when the one that serves the meeting no longer responds.
import type { OtherNodeList } from '../api/routes';
import { apiBase } from './recording';

/** Time limit for a node's response, milliseconds. */
const RESPONSE_MS = 1500;

export class OtherNodes {
  private urls: readonly string[] = [];

  /** URLs from the latest list. */
  get known(): readonly string[] {
    return this.urls;
  }

  /** Requests the URLs of the other nodes while this one is alive. */
  refresh(url: string, token: string): Promise<void> {
    return this.load(`${apiBase(url)}/meet/nodes`, { authorization: `Bearer ${token}` });
  }

  /** The same from another address of the list. */
  async load(address: string, headers: HeadersInit = {}): Promise<void> {
    try {
      const response = await fetch(address, { headers });
      if (!response.ok) return;
      const { nodes } = (await response.json()) as OtherNodeList;
      // Browsers block unencrypted requests from encrypted pages.
      this.urls = nodes.filter((node) => location.protocol !== 'https:' || node.startsWith('https:'));
    } catch {
      // Another LiveKit server, or a node that has just died: the earlier list stays.
    }
  }

  /** The URL of another node that accepts participants; `undefined` if the current node responds or no other one does. */
  async successorOf(url: string): Promise<string | undefined> {
    if (this.urls.length === 0 || (await responds(url))) return undefined;
    const alive = await Promise.all(this.urls.map(responds));
    return this.urls.find((_, index) => alive[index])?.replace(/^http/, 'ws');
  }
}

async function responds(url: string): Promise<boolean> {
  try {
    return (await fetch(apiBase(url), { cache: 'no-store', signal: AbortSignal.timeout(RESPONSE_MS) })).ok;
  } catch {
    return false;
  }
}
