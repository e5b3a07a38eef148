// The latest changes of rooms' hosts, each with its reason. Pure.
import type { Occurrence } from './occurrences';

const MOVE_KINDS = ['moved', 'replaced', 'rescued'];
/** The durations of a migration's phases, which follow its reason in the journal. */
const PHASES = /; copied in .*$/;

/** Up to `count` moves and takeovers, the oldest first. */
export function latestMoves(events: Occurrence[], count: number): Occurrence[] {
  const moves = events.filter(({ kind }) => MOVE_KINDS.includes(kind));
  return moves.slice(-count).map(withReason);
}

function withReason(move: Occurrence): Occurrence {
  if (move.kind === 'moved') return { ...move, why: move.why?.replace(PHASES, '') ?? null };

  // The sentence for `replaced` names the failed host.
  if (move.from) return { ...move, kind: 'replaced', why: null };
  return { ...move, why: 'its host failed' };
}
