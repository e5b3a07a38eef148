// The meeting of this tab, which a reload continues. Other tabs do not have it.

export interface CurrentMeeting {
  readonly room: string;
  /** The meeting's stored title, or the room's name as it was typed. */
  readonly title?: string | undefined;
  readonly name: string;
  /** The token that the user pasted. */
  readonly token: string | undefined;
  /** The latest token of a meeting that needs none from the user, so that a reload keeps the identity and the role. */
  readonly pass?: string | undefined;
  readonly mic: boolean;
  readonly camera: boolean;
}

const KEY = 'starling.meeting';

export function storeMeeting(meeting: CurrentMeeting | undefined): void {
  try {
    if (meeting) sessionStorage.setItem(KEY, JSON.stringify(meeting));
    else sessionStorage.removeItem(KEY);
  } catch {
    // Without storage, a reload shows the start page.
  }
}

/** The meeting in which the user was before a reload. A duplicated tab has a copy of it, but was not reloaded. */
export function meetingBeforeReload(): CurrentMeeting | undefined {
  const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
  if (navigation?.type !== 'reload') return undefined;
  try {
    const stored = sessionStorage.getItem(KEY);
    return stored ? (JSON.parse(stored) as CurrentMeeting) : undefined;
  } catch {
    return undefined;
  }
}
