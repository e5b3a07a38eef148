// The scaling advice of the admin API, and its presentation. Pure.

export interface SizeChange {
  at_ms: number;
  wanted: number;
  running: number;
}

export interface Headroom {
  cpu_used_percent: number;
  egress_used_percent: number;
  percent: number;
  participants: number;
  people: number | null;
  people_measured: boolean;
  recording_slots: number | null;
}

export interface PoolAdvice {
  name: string;
  roles: string[];
  wanted: number;
  running: number;
  min: number;
  max: number;
  reason: string;
  hold: { kind: string; why: string } | null;
  next_to_remove: string | null;
  headroom: Headroom;
  history: SizeChange[];
}

export interface Advice {
  at_ms: number;
  pools: PoolAdvice[];
  nodes_without_pool: string[];
  missing_kept_nodes: string[];
}

/** Times in seconds, running nodes and wanted nodes of the last `rangeS` seconds, for a chart of steps. */
export function sizePoints(history: readonly SizeChange[], nowMs: number, rangeS: number): [number[], number[], number[]] {
  const fromMs = nowMs - rangeS * 1000;
  const before = history.findLast(({ at_ms }) => at_ms <= fromMs);
  const changes = [...(before ? [{ ...before, at_ms: fromMs }] : []), ...history.filter(({ at_ms }) => at_ms > fromMs)];
  const last = changes.at(-1);
  const points = last && last.at_ms < nowMs ? [...changes, { ...last, at_ms: nowMs }] : changes;
  return [points.map(({ at_ms }) => at_ms / 1000), points.map(({ running }) => running), points.map(({ wanted }) => wanted)];
}

/** Free capacity in percent, people and recordings. */
export function describeHeadroom({ percent, people, people_measured, recording_slots }: Headroom): string {
  const parts = [`${percent} %`];
  if (people !== null) parts.push(`about ${people.toLocaleString('en')} more ${people === 1 ? 'person' : 'people'}${people_measured ? '' : ' (estimated)'}`);
  if (recording_slots !== null) parts.push(`${recording_slots} more ${recording_slots === 1 ? 'recording' : 'recordings'}`);
  return parts.join(', ');
}
