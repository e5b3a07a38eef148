// Media quality of a room's participants over time. Pure.
import type { Quality } from '../api/types';

export interface QualityHistory {
  now: Quality;
  /** Share of packets lost since the previous sample, 0 to 1; undefined without any packets. */
  loss: number | undefined;
  /** One value per sample: received bits per second, round trip in milliseconds, share of lost packets. */
  received: number[];
  rtts: number[];
  losses: number[];
}

/** Samples that are stored: two minutes. */
export const SAMPLES_MAX = 60;

export function addSamples(before: Map<string, QualityHistory>, samples: Quality[]): Map<string, QualityHistory> {
  const after = new Map<string, QualityHistory>();
  for (const now of samples) {
    const previous = before.get(now.sid);
    // A new host starts its counters at zero.
    const isReset = !previous || now.packets < previous.now.packets || now.missing < previous.now.missing;
    const received = isReset ? now.packets : now.packets - previous.now.packets;
    const lost = isReset ? now.missing : now.missing - previous.now.missing;
    const loss = received + lost > 0 ? lost / (received + lost) : undefined;
    const append = (values: number[] | undefined, value: number): number[] => [...(values ?? []), value].slice(-SAMPLES_MAX);
    after.set(now.sid, {
      now, loss, received: append(previous?.received, now.received_bps), rtts: append(previous?.rtts, now.rtt_ms ?? 0), losses: append(previous?.losses, loss ?? 0),
    });
  }
  return after;
}

/** Points of a polyline in a box of this size, the newest at the right; `least` is the lowest value of the top edge. */
export function polylinePoints(values: number[], width: number, height: number, least = 1): string {
  const top = Math.max(...values, least);
  const step = width / (SAMPLES_MAX - 1);
  const left = width - (values.length - 1) * step;
  return values.map((value, index) => `${(left + index * step).toFixed(1)},${(height - 1 - (value / top) * (height - 2)).toFixed(1)}`).join(' ');
}

/** Bit rates of all tracks, kbit/s: `120/400/1500 · 32`. */
export function layers(quality: Quality): string {
  return quality.layers.map((track) => track.map((bps) => Math.round(bps / 1000)).join('/')).join(' · ');
}
