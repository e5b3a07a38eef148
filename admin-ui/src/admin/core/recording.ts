// Recordings as text. Pure.
import type { Recording } from '../api/types';

/** LiveKit's API has no status for paused recordings. */
export const isPaused = (recording: Recording): boolean => recording.status === 'active' && recording.details === 'paused';

/** Whether stopping it would end a live stream. Snapshots are none, and neither is a file whose destinations have all ended. */
export const isStream = ({ streams }: Recording): boolean => (streams ?? []).some(({ kind, state }) => kind !== 'images' && (state === 'live' || state === 'connecting'));

/** Nodes that capture or compose the recording: `on one`. */
export function workers({ recorder, composers }: Recording): string {
  const nodes = [...new Set([...(recorder ? [recorder] : []), ...(composers ?? [])])];
  return nodes.length ? `on ${nodes.join(', ')}` : '';
}

/** The expected end of a recording that waits for a composer. `details` has that of a running composition. */
export function waitingTime({ composers, left_s }: Recording): string {
  return left_s == null || composers?.length ? '' : `queued, ready in about ${Math.max(1, Math.ceil(left_s / 60))} min`;
}

export function recordingTone(recording: Recording): 'good' | 'warn' | 'bad' | 'accent' {
  if (isPaused(recording)) return 'warn';
  switch (recording.status) {
    case 'complete':
      return 'good';
    case 'failed':
    case 'aborted':
      return 'bad';
    case 'active':
      return 'accent';
    default:
      return 'warn';
  }
}
