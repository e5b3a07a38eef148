import { describe, expect, it } from 'vitest';
import { judgeMedia } from '../src/meet/core/check';
import { bannerOf, connection, cutOff, initialConnection, observed } from '../src/meet/core/connection';
import { LineLoss, LOSS_MS } from '../src/meet/core/line-loss';
import { LEVEL_MS, type MicrophoneWarning, MicrophoneWarnings } from '../src/meet/core/microphone-warning';
import type { Person, Quality } from '../src/meet/core/model';
import { labelsFor } from '../src/meet/core/namesakes';
import { successors } from '../src/meet/core/people';
import { QualityAdvice } from '../src/meet/core/quality-advice';
import { person } from './people';

describe('banner', () => {
  const up = connection(initialConnection, 'up', 0);

  it('says that others may hear the user only while media have a way', () => {
    const signal = connection(up, 'signal', 0);
    const cut = observed(signal, false, false, 1000);
    expect(bannerOf(signal, 30_000)?.text).toContain('may still');
    expect(bannerOf(cut, 2000)?.text).toBe('Reconnecting audio and video…');
    expect(cutOff(cut, 30_000)).toBe('meetingUnreachable');
    expect(cutOff(observed(cut, true, false, 30_000), 30_000)).toBeUndefined();
  });
  it('tells blocked media from a device that is offline', () => {
    expect(cutOff(observed(up, false, false, 0), 5000)).toBe('mediaCut');
    expect(cutOff(observed(up, false, true, 0), 0)).toBe('youAreOffline');
    expect(bannerOf(observed(up, true, true, 0), 9000)).toBeUndefined();
  });
});

describe('packet loss', () => {
  /** The verdict after 12 s with these shares of lost packets, by sender. */
  function verdict(shares: Record<string, number>, reporting: string[] = []) {
    const loss = new LineLoss();
    const verdicts = Array.from({ length: 7 }, (_, step) => {
      for (const identity of reporting) loss.reported(identity, step * LOSS_MS);
      const packets = 100 * step;
      const counters = Object.entries(shares).map(([track, share]) => ({
        track,
        sender: track === 'me' ? undefined : track,
        packets,
        lost: packets * share,
      }));
      return loss.observe(counters, step * LOSS_MS);
    });
    return [verdicts.at(-1)?.isOwnPoor, ...(verdicts.at(-1)?.poorSenders ?? [])];
  }

  it("is the user's if it hits the upload, or everything that arrives", () => {
    expect(verdict({ me: 0.02, ada: 0.02 })).toEqual([false]);
    expect(verdict({ me: 0.3, ada: 0 })).toEqual([true]);
    expect(verdict({ me: 0, ada: 0.3 })).toEqual([true]);
    expect(verdict({ ada: 0.3, bob: 0.3 })).toEqual([true]);
  });
  it("is a sender's if that one reports it, or another one arrives whole", () => {
    expect(verdict({ me: 0, ada: 0.3 }, ['ada'])).toEqual([false, 'ada']);
    expect(verdict({ ada: 0.3, bob: 0 })).toEqual([false, 'ada']);
  });
});

describe('quality advice', () => {
  const call = (...qualities: Quality[]): Person[] => qualities.map((quality, at) => person(`p${at}`, { quality, isLocal: at === 0, micOn: true }));
  const after = (people: Person[], advice = new QualityAdvice()) => [0, 3000].map(now => advice.observe(people, now));

  it('waits until a line has stayed poor', () => {
    expect(after(call('poor', 'good')).map(({ own }) => own)).toEqual([undefined, 'own']);
  });
  it('names another person once, and only if the own line is fine', () => {
    const advice = new QualityAdvice();
    expect(after(call('good', 'poor'), advice)[1]?.others.map(({ identity }) => identity)).toEqual(['p1']);
    expect(advice.observe(call('good', 'poor'), 9000).others).toEqual([]);
    expect(after(call('poor', 'poor'))[1]).toEqual({ own: 'own', others: [] });
  });
  it('blames no single line if all are poor', () => {
    expect(after(call('poor', 'poor', 'lost', 'unknown'))[1]?.own).toBe('everybody');
  });
});

describe('microphone warnings', () => {
  /** The warnings during phases of seconds, level by moment, and whether the user is muted. */
  function warnings(...phases: [number, (moment: number) => number, boolean][]): MicrophoneWarning[] {
    const core = new MicrophoneWarnings();
    let now = 0;
    const seen = phases.flatMap(([seconds, level, isMuted]) =>
      Array.from({ length: (seconds * 1000) / LEVEL_MS }, (_, moment) => core.observe(level(moment), isMuted, (now += LEVEL_MS)) ?? []),
    );
    return [...new Set(seen.flat())];
  }

  it('take speech while muted, but not a cough or the end of a sentence', () => {
    expect(warnings([2, () => 0.1, true])).toEqual(['muted']);
    expect(warnings([20, moment => (moment % 20 < 4 ? 0.3 : 0.001), true])).toEqual([]);
    expect(warnings([5, () => 0.1, false], [0.5, () => 0.1, true], [5, () => 0.001, true])).toEqual([]);
  });
  it('take a dead microphone, but not a quiet room or a pause of a headset', () => {
    expect(warnings([9, () => 0, false])).toEqual(['silent']);
    expect(warnings([90, () => 0.0002, false], [90, () => 0, true])).toEqual([]);
    expect(warnings([1, () => 0.1, false], [50, () => 0, false])).toEqual([]);
    expect(warnings([1, () => 0.1, false], [61, () => 0, false])).toEqual(['silent']);
  });
});

describe('namesakes', () => {
  const labels = (...names: string[]): string[] => {
    const people = names.map((name, at) => ({ identity: `id-${at}`, name }));
    return people.map(labelsFor(people));
  };

  it('get different numbers, also in a class of one name', () => {
    expect(labels('Anna', 'Bob')).toEqual(['Anna', 'Bob']);
    expect(new Set(labels(...Array.from({ length: 50 }, () => 'Guest'))).size).toBe(50);
  });
  it('include names that only look the same, and a copied number', () => {
    const [first = ''] = labels('Anna', 'Anna');
    for (const other of ['anna', 'An\u200Bna', 'Ａnna', first]) expect(labels('Anna', other)[1]).toMatch(new RegExp(`^${other} #\\d+$`));
  });
});

it('hands over only to people, and only without another host', () => {
  const me = person('me', { isLocal: true, isHost: true });
  const others = [person('late', { joinedAt: 9 }), person('phone', { isPhone: true }), person('early', { joinedAt: 1 })];
  expect(successors([me, ...others]).map(({ identity }) => identity)).toEqual(['early', 'late']);
  expect(successors([me, ...others, person('host', { isHost: true })])).toEqual([]);
});

it('judges a line by its route, its loss and its delay', () => {
  const good = { route: 'TURN/UDP', roundTripMs: 80, loss: 0.01, kbps: 900 };
  const verdicts = [{}, { route: 'TURN/TLS' }, { loss: 0.1 }, { roundTripMs: 600 }].map(fault => judgeMedia({ ...good, ...fault }).verdict);
  expect(verdicts).toEqual(['checkPassed', 'checkWarning', 'checkWarning', 'checkWarning']);
});
