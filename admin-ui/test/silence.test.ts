import { describe, expect, it } from 'vitest';
import { type Observation, Silence, WATCH_MS } from '../src/meet/core/silence';

/** The actions of ten seconds with their times. Media flow for the first two, unless `change` says otherwise. */
function actions(change: (now: number) => Partial<Observation> | 'skip' = () => ({})): [string, number][] {
  const silence = new Silence();
  const found: [string, number][] = [];
  for (let now = WATCH_MS; now <= 10_000; now += WATCH_MS) {
    const changed = change(now);
    if (changed === 'skip') continue;
    const action = silence.observe({ media: Math.min(now, 2_000), hasPong: false, roundTripMs: 0, ...changed }, now);
    if (action) found.push([action, now]);
  }
  return found;
}

describe('a silence', () => {
  it('makes the page resume once if the server does not answer either', () => {
    expect(actions()).toEqual([
      ['ping', 2_600],
      ['resume', 3_200],
    ]);
  });
  it('costs one ping if everybody has muted', () => {
    expect(actions(now => ({ hasPong: now > 2_600 }))).toEqual([['ping', 2_600]]);
  });
  it('is over when a standby continues the media', () => {
    expect(actions(now => (now >= 3_000 ? { media: now } : {}))).toEqual([['ping', 2_600]]);
  });
  it('leaves a distant server more time', () => {
    expect(actions(() => ({ roundTripMs: 400 })).at(-1)).toEqual(['resume', 3_600]);
  });
  it('does not count the time in which the page was held up', () => {
    expect(actions(now => (now > 2_000 && now < 5_000 ? 'skip' : {})).at(0)).toEqual(['ping', 5_600]);
  });
  it('means nothing in a room without media', () => {
    expect(actions(() => ({ media: 0 }))).toEqual([]);
  });
});
