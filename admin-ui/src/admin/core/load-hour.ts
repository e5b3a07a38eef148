// A node's load over the last hour, as the share of its capacity in the scarcer of CPU and egress. Pure.
import type { LoadMinute, Member } from '../api/types';
import { chartPoints, type Series, type Value } from './history';

export const HOUR_MINUTES = 60;

/** The highest load of each minute in percent, the oldest first; undefined for a minute without a measurement. */
export type LoadHour = (number | undefined)[];

/** Combines the minutes that the node keeps with the seconds that this page has seen. The last minute is the present one. */
export function loadHour(capacity: Member['capacity'], minutes: readonly LoadMinute[], seen: Series | undefined, now_s: number): LoadHour {
  const hour: LoadHour = new Array(HOUR_MINUTES).fill(undefined);
  const start_s = (Math.floor(now_s / 60) - HOUR_MINUTES + 1) * 60;
  const limits: [Value, number][] = [
    ['cpu', (capacity?.cpu_millicores ?? 0) / 1000],
    ['egress', capacity?.egress_mbps ?? 0],
  ];

  for (const [resource, limit] of limits) {
    if (limit === 0) continue;

    const [times, values] = chartPoints(minutes, seen, resource, start_s);
    for (const [index, at_s] of times.entries()) {
      // The node's clock may be ahead of the browser's.
      const minute = Math.min(Math.floor((at_s - start_s) / 60), HOUR_MINUTES - 1);
      const percent = Math.min(Math.round((100 * (values[index] ?? 0)) / limit), 100);
      hour[minute] = Math.max(hour[minute] ?? 0, percent);
    }
  }
  return hour;
}

export function peakOf(hour: LoadHour): number | undefined {
  const measured = hour.filter(percent => percent !== undefined);
  return measured.length > 0 ? Math.max(...measured) : undefined;
}

/** An SVG path of steps in a box of 60 by 100. Minutes without a measurement are gaps. */
export function stepPath(hour: LoadHour): string {
  const steps = hour.map((percent, minute) => {
    if (percent === undefined) return '';

    const start = hour[minute - 1] === undefined ? `M${minute},100` : '';
    const end = hour[minute + 1] === undefined ? 'V100' : '';
    return `${start}V${100 - percent}h1${end}`;
  });
  return steps.join('');
}
