// The connection of a participant of a past meeting, as series and text. Pure.
import type { CallEvent, Sample } from '../api/types';

export type Measure = Exclude<keyof Sample, 'at_ms' | 'length_ms'>;

/** Times in seconds, and the values of each measure. A time without samples interrupts the lines. */
export function series(samples: Sample[], measures: Measure[]): [number[], ...(number | null)[][]] {
  const points = samples.flatMap((sample, index): [number, Sample | undefined][] => {
    const end_ms = sample.at_ms + sample.length_ms;
    const next_ms = samples[index + 1]?.at_ms ?? Infinity;
    return next_ms - end_ms < sample.length_ms
      ? [[sample.at_ms, sample]]
      : [
          [sample.at_ms, sample],
          [end_ms, sample],
          [end_ms + 1, undefined],
        ];
  });
  return [points.map(([at_ms]) => at_ms / 1000), ...measures.map(measure => points.map(([, sample]) => sample?.[measure] ?? null))];
}

export function describeCallEvent({ kind, detail }: CallEvent): string {
  const texts: Record<string, string> = {
    joined: `Joined on node ${detail}`,
    moved: `Moved to node ${detail}`,
    resumed: 'Resumed after an interruption',
    transport: `Media over ${detail.toUpperCase()}`,
  };
  return texts[kind] ?? kind;
}
