// The scaling advice of the admin API, and its presentation. Pure.
import type { Headroom, SizeChange } from '../api/types';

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
