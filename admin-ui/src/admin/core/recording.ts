// Recordings as text. Pure.

export interface Recording {
  id: string;
  room: string;
  status: string;
  started_ms: number;
  ended_ms: number;
  details: string;
  /** The node that captures the recording, and those that compose it. */
  recorder: string | null;
  composers: string[];
  /** Progress of the composition. */
  composed_percent?: number | null;
  error: string;
  file: { name: string; bytes: number; duration_ms: number; location: string; uploads?: string[] } | null;
  /** Destinations of a live stream. */
  streams?: { kind?: string; url: string; state: string; error: string }[];
}

/** LiveKit's API has no status for paused recordings. */
export const isPaused = (recording: Recording): boolean => recording.status === 'active' && recording.details === 'paused';

/** Whether stopping it would end a live stream. Snapshots are none, and neither is a file whose destinations have all ended. */
export const isStream = ({ streams }: Recording): boolean => (streams ?? []).some(({ kind, state }) => kind !== 'images' && (state === 'live' || state === 'connecting'));

/** Nodes that capture or compose the recording: `on one`. */
export function workers({ recorder, composers }: Recording): string {
  const nodes = [...new Set([...(recorder ? [recorder] : []), ...(composers ?? [])])];
  return nodes.length ? `on ${nodes.join(', ')}` : '';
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
