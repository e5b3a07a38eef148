// When the page tries again to join a server that is busy.
import type { JoinFailure } from './problems';

const FIRST_DELAY_MS = 2000;
const DELAY_MAX_MS = 15_000;

export const isBusy = (failure: JoinFailure | undefined): boolean => failure?.status === 503;

/**
 * Milliseconds until the next attempt after these failed ones, or undefined if the join has failed for good. `random`, from 0 to 1, spreads
 * a crowd that was refused together.
 */
export function retryDelay(failures: readonly JoinFailure[], random: number): number | undefined {
  const [last, before] = [failures.at(-1), failures.at(-2)];
  if (isBusy(last)) return Math.min(FIRST_DELAY_MS * 1.5 ** (failures.length - 1), DELAY_MAX_MS) * (0.5 + random);
  // The server has refused the WebSocket, and had space again when the page asked for the reason.
  return last?.reason === 'WebSocket' && (!before || isBusy(before)) ? 0 : undefined;
}
