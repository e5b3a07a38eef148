// Between the lobby and the meeting: the user waits until a host lets them in.
import { DENIED } from './core/problems';
import type { LiveSession } from './live';
import { type Admission, IGNORING } from './session';
import type { ReadSigns } from './signs-preview';

export interface WaitingListener {
  /** Called at once, and for each new reason. */
  waits(admission: Admission): void;
  admitted(): void;
  ended(reason: string | undefined): void;
}

/** Pause between two questions whether a host is there, milliseconds. People who wait receive no events. */
const HOSTS_MS = 3000;

let readSigns: ReadSigns | undefined;

/** The request for the room for which the user waits. */
export const waitingSigns = (): ReadSigns | undefined => readSigns;

/** Follows the session for as long as the user waits. */
export function waitForHost(session: LiveSession, listener: WaitingListener): void {
  readSigns = () => session.shared.request('live/state', {});
  let shown: Admission | undefined;
  let isOver = false;
  const check = (): void => {
    const admission = session.admission();
    if (isOver || (admission && admission === shown)) return;
    shown = admission;
    isOver = !admission;
    if (admission) listener.waits(admission);
    else listener.admitted();
  };
  check();
  if (isOver) return;
  session.listen({
    ...IGNORING,
    // The new permissions arrive with the same update as the end of the wait, but after it.
    changed: () => queueMicrotask(check),
    ended(reason) {
      if (!isOver) listener.ended(reason === 'PARTICIPANT_REMOVED' ? DENIED : reason);
      isOver = true;
    },
  });
}

/** Reports whether the meeting lacks a host, until the returned function is called. */
export function watchHosts(session: LiveSession, report: (isStranded: boolean) => void): () => void {
  let isWatched = true;
  void (async () => {
    while (isWatched) {
      // After a failure, the next round asks again.
      const state = await session.shared.request('hosts/state', {}).catch(() => undefined);
      if (isWatched && state) report(state.stranded > 0);
      await new Promise(resolve => setTimeout(resolve, HOSTS_MS));
    }
  })();
  return () => (isWatched = false);
}
