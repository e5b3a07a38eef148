// Makes the browser's Back close what is open in the meeting, and then ask. The page adds one entry to the history for the meeting, and one
// for each open panel, menu or dialog. It adds them after the user's gestures, because browsers skip entries that a page has added without one.

/** Longest wait for the browser to return to the entry before the meeting, milliseconds. */
const UNWIND_MS = 500;

export interface BackTarget {
  /** The number of panels, menus and dialogs that are open. */
  layers(): number;
  closeLayer(): void;
  /** Whether the question about leaving is open. */
  isAsking(): boolean;
  ask(): void;
  leave(): void;
}

export interface BackGuard {
  /** Adds the entries that are missing. */
  update(): void;
  stop(): void;
}

/** The number of entries that the page has added, up to the current one. */
const depth = (): number => (history.state as { depth?: number } | null)?.depth ?? 0;

let stopGuard: (() => void) | undefined;

export function guardBack(target: BackTarget): BackGuard {
  const listening = new AbortController();
  const { signal } = listening;
  let known = depth();

  function update(): void {
    // A frame shares the history of its application.
    if (signal.aborted || parent !== window || target.isAsking()) return;
    for (const needed = 1 + target.layers(); depth() < needed;) history.pushState({ ...history.state, depth: depth() + 1 }, '');
    known = depth();
  }

  function onpopstate(): void {
    const isBack = depth() < known;
    known = depth();
    if (!isBack) return;
    if (target.isAsking()) target.leave();
    else if (target.layers() > 0) target.closeLayer();
    else target.ask();
    setTimeout(update);
  }

  addEventListener('popstate', onpopstate, { signal });
  for (const event of ['click', 'keyup']) addEventListener(event, () => setTimeout(update), { signal, capture: true });
  stopGuard = () => listening.abort();
  return { update, stop: stopGuard };
}

/** Returns to the entry from before the meeting, so that one Back leaves the page again, and then calls `next`. */
export function unwindHistory(next: () => void): void {
  stopGuard?.();
  if (depth() === 0) {
    next();
    return;
  }

  const returned = new Promise(resolve => {
    addEventListener('popstate', resolve, { once: true });
    setTimeout(resolve, UNWIND_MS);
  });
  history.go(-depth());
  void returned.then(next);
}
