// The topology of the admin page: the load of the last hour, the latest moves, titles, and the texts of a rebalance.
import { describe, expect, it } from 'vitest';
import type { ClusterEvent, LoadMinute, Rebalance, Room } from '../src/admin/api/types';
import { cellsByHost, EMPTY_CLUSTER } from '../src/admin/core/cluster';
import { loadHour, peakOf, stepPath } from '../src/admin/core/load-hour';
import { latestMoves } from '../src/admin/core/moves';
import { occurrences } from '../src/admin/core/occurrences';
import { describeBalance, describeMove, describePreview, describeResult } from '../src/admin/core/rebalance';
import { describeEvent } from '../src/admin/core/text';
import { roomLabel, titlesOf } from '../src/admin/core/titles';

describe('load of the last hour', () => {
  const CAPACITY = { cpu_millicores: 4000, egress_mbps: 100 };
  /** The start of a minute. */
  const NOW_S = 600_000;
  const minute = (ago: number, cpu_millicores: number, egress_kbps: number): LoadMinute => ({
    at_s: NOW_S - 60 * ago,
    cpu_millicores,
    egress_kbps,
    lag_ms: 0,
    participants: 0,
  });

  it('takes the scarcer resource of each minute', () => {
    const hour = loadHour(CAPACITY, [minute(2, 2000, 10_000), minute(1, 400, 80_000), minute(0, 9000, 0)], undefined, NOW_S + 59);
    expect(hour.slice(-4)).toEqual([undefined, 50, 80, 100]);
  });

  it('leaves out what is older than an hour', () => {
    const hour = loadHour(CAPACITY, [minute(60, 4000, 0), minute(59, 400, 0)], undefined, NOW_S);
    expect(hour).toHaveLength(60);
    expect(hour[0]).toBe(10);
    expect(peakOf(hour)).toBe(10);
  });

  it('continues with the highest second that the page has seen', () => {
    const seen = { at: [NOW_S - 1, NOW_S, NOW_S + 1], cpu: [0.4, 1.2, 0.8], egress: [0, 0, 0], lag: [0, 0, 0], people: [0, 0, 0] };
    expect(loadHour(CAPACITY, [minute(1, 800, 0)], seen, NOW_S + 1).slice(-2)).toEqual([20, 30]);
  });

  it('counts a minute of a clock that is ahead as the present one', () => {
    const hour = loadHour(CAPACITY, [minute(-1, 2000, 0)], undefined, NOW_S);
    expect(hour.slice(59)).toEqual([50]);
  });

  it('ignores a resource without a capacity', () => {
    const minutes = [minute(0, 1000, 50_000)];
    expect(peakOf(loadHour({ ...CAPACITY, egress_mbps: 0 }, minutes, undefined, NOW_S))).toBe(25);
    expect(peakOf(loadHour(null, minutes, undefined, NOW_S))).toBeUndefined();
  });

  it('draws gaps for minutes without a measurement', () => {
    expect(stepPath([10, 0, undefined, 100])).toBe('M0,100V90h1V100h1V100M3,100V0h1V100');
  });
});

describe('latest moves', () => {
  const event = (number: number, kind: string, more: Partial<ClusterEvent> = {}): ClusterEvent => ({
    node: 'one',
    number,
    at_ms: number * 60_000,
    kind,
    room: 'maths',
    from: 'one',
    to: 'two',
    ...more,
  });
  const lines = (events: ClusterEvent[], count = 8): unknown[] =>
    latestMoves(occurrences(events), count).map(move => [describeEvent(move), move.why]);

  it('gives the reason of a move without its phases', () => {
    const moved = event(1, 'moved', { title: 'Maths 7B', why: 'its node drains; copied in 3 ms, frozen for 9 ms' });
    expect(lines([moved])).toEqual([['Maths 7B moved from one to two', 'its node drains']]);
  });

  it('lists a takeover once, with the failed host', () => {
    const reports = [event(1, 'replaced'), event(2, 'rescued', { at_ms: 60_100, why: 'its copy is sought at two' })];
    expect(lines(reports)).toEqual([['maths continues on two, because one is gone', null]]);
    expect(lines([event(1, 'rescued')])).toEqual([['maths continues on two, because one is gone', null]]);
    expect(lines([event(1, 'rescued', { from: null })])).toEqual([['maths continues on two', 'its host failed']]);
  });

  it('keeps the latest moves, and no other events', () => {
    const events = [event(1, 'moved'), event(2, 'moved'), event(3, 'moved'), event(4, 'placed'), event(5, 'move_refused')];
    expect(latestMoves(events, 2).map(({ number }) => number)).toEqual([2, 3]);
  });
});

describe('titles', () => {
  const SUBROOM = 'k3x~SR_abcDEF012345';
  const room = (name: string, more: Partial<Room> = {}): Room => ({
    name,
    host: 'one',
    epoch: 1,
    standby: null,
    participants: 1,
    tracks: 0,
    subscriptions: 0,
    ...more,
  });
  const rooms = { 'k3x@one': room('k3x', { title: 'Maths 7B', parts: [room('k3x'), room(SUBROOM)] }), 'plain@one': room('plain') };
  const titles = titlesOf(rooms);

  it('labels a room by its title, or else by its name', () => {
    expect(['k3x', SUBROOM, 'plain', 'constructor'].map(name => roomLabel(name, titles))).toEqual([
      'Maths 7B',
      'Maths 7B, subroom',
      'plain',
      'constructor',
    ]);
  });

  it('keeps the name in the tooltip of a cell', () => {
    const cells = cellsByHost({ ...EMPTY_CLUSTER, rooms }, titles, new WeakMap()).get('one') ?? [];
    expect(cells.map(({ fullLabel }) => fullLabel)).toEqual(['Maths 7B (k3x)', 'Maths 7B, subroom (k3x)', 'plain']);
  });
});

describe('rebalance', () => {
  const move = { room: 'maths', participants: 25, from: 'a', to: 'd', is_noticed: false, error: null };
  const uneven: Rebalance = {
    state: 'uneven',
    limit_percent: 15,
    waits: null,
    nodes: [
      { node_id: 'd', percent: 5, percent_after: 30 },
      { node_id: 'a', percent: 60, percent_after: 35 },
      { node_id: 'b', percent: 40, percent_after: 40 },
    ],
    moves: [move, { ...move, room: 'art', participants: 1 }],
  };

  it('names the extremes, and says why it waits', () => {
    const line = (more: Partial<Rebalance>): string => describeBalance({ ...uneven, ...more }, () => '');
    expect(line({})).toBe('Loads are uneven: 60 % on a, 5 % on d.');
    expect(line({ waits: 'b is busy' })).toBe('Loads are uneven: 60 % on a, 5 % on d. A rebalance waits: b is busy.');
    expect(line({ state: 'even' })).toBe('Loads are even.');
  });

  it('compares only the nodes of one region', () => {
    expect(describeBalance(uneven, node => (node === 'a' ? 'us' : 'eu'))).toBe('Loads are uneven: 40 % on b, 5 % on d.');
  });

  it('sums up a preview, also one without moves', () => {
    expect(describePreview(uneven)).toBe('2 rooms with 26 participants would move');
    expect(describePreview({ ...uneven, moves: [] })).toBe('Loads are uneven, but no move would help now');
    expect(describePreview({ ...uneven, state: 'even', moves: [] })).toBe('Loads are even, so no room has to move');
  });

  it('gives the effect of a planned move, and the result of one that has ended', () => {
    expect(describeMove(move, false)).toBe('25 participants, no interruption');
    expect(describeMove({ ...move, is_noticed: true }, false)).toBe('25 participants, a short interruption');
    expect(describeMove(move, true)).toBe('Moved');
    expect(describeMove({ ...move, error: 'd is full' }, true)).toBe('Failed: d is full');
  });

  it('counts only the moves that have succeeded', () => {
    expect(describeResult(uneven)).toBe('2 rooms moved');
    expect(describeResult({ ...uneven, moves: [move, { ...move, error: 'd is full' }] })).toBe('1 of 2 rooms moved');
    expect(describeResult({ ...uneven, moves: [] })).toBe('No room moved');
  });
});
