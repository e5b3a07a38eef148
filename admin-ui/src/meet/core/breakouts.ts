// Breakout rooms: their names, and who goes where.
import type { WorkPart } from '../../api/room';

/** In the name of a breakout room, between that of the main room and its number. */
const SEPARATOR = /\/breakout-\d+$/;

/** The countdown after a host closes the rooms, seconds. */
export const CLOSING_S = 30;
/** Time before the end from which pages show the countdown, milliseconds. */
export const WARNING_MS = 60_000;

export const WORK_PARTS = ['notes', 'whiteboard', 'chat'] as const satisfies WorkPart[];

/** The name of the meeting, also while the user is in one of its breakout rooms. */
export const mainRoom = (name: string): string => name.replace(SEPARATOR, '');
export const isBreakout = (name: string): boolean => SEPARATOR.test(name);

/** Spreads people over rooms 1 to `rooms` by chance, so that the sizes differ by one at most. `random` is like Math.random. */
export function spread(identities: readonly string[], rooms: number, random: () => number): Map<string, number> {
  const shuffled = [...identities];
  for (let last = shuffled.length - 1; last > 0; last -= 1) {
    const other = Math.floor(random() * (last + 1));
    [shuffled[last], shuffled[other]] = [shuffled[other] as string, shuffled[last] as string];
  }
  return new Map(shuffled.map((identity, index) => [identity, (index % rooms) + 1]));
}
