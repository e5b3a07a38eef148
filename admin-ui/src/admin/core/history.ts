// Load of the nodes for the charts: the seconds since this page was opened, and the minutes that the nodes keep. Pure.
import type { LoadMinute } from '../api/types';
import { egressKbps, isAlive, lagMs, type Cluster } from './cluster';

/** One point per second, for 15 minutes. */
export const POINTS_MAX = 900;

export interface Series {
  at: number[];
  cpu: number[];
  egress: number[];
  lag: number[];
  people: number[];
}

export type Value = Exclude<keyof Series, 'at'>;
export type History = Map<string, Series>;

/** Adds the present load of all nodes; `at` is in seconds since the Unix epoch. */
export function recordLoad(history: History, cluster: Cluster, at: number): void {
  for (const node of Object.values(cluster.nodes)) {
    const series = history.get(node.node_id) ?? { at: [], cpu: [], egress: [], lag: [], people: [] };
    history.set(node.node_id, series);
    const gone = !isAlive(node);
    series.at.push(at);
    series.cpu.push(gone ? 0 : (node.load?.cpu_millicores ?? 0) / 1000);
    series.egress.push(gone ? 0 : egressKbps(node) / 1000);
    series.lag.push(gone ? 0 : lagMs(node));
    series.people.push(gone ? 0 : (node.load?.participants ?? 0));
    if (series.at.length > POINTS_MAX) for (const list of Object.values(series)) (list as number[]).shift();
  }
}

const MINUTE_VALUE: Record<Value, (minute: LoadMinute) => number> = {
  cpu: (minute) => minute.cpu_millicores / 1000,
  egress: (minute) => minute.egress_kbps / 1000,
  lag: (minute) => minute.lag_ms,
  people: (minute) => minute.participants,
};

/** Times and values from `from` on: the node's minutes, then the seconds that this page has seen. */
export function chartPoints(minutes: readonly LoadMinute[], seen: Series | undefined, value: Value, from: number): [number[], number[]] {
  const live = seen ?? { at: [], cpu: [], egress: [], lag: [], people: [] };
  const first = live.at[0] ?? Infinity;
  const earlier = minutes.filter(({ at_s }) => at_s >= from && at_s < first);
  const start = live.at.findIndex((at) => at >= from);
  const skip = start < 0 ? live.at.length : start;
  return [
    [...earlier.map(({ at_s }) => at_s), ...live.at.slice(skip)],
    [...earlier.map(MINUTE_VALUE[value]), ...live[value].slice(skip)],
  ];
}
