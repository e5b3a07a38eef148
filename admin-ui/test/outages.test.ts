// Events that several nodes report, and the admin page's account of a node's outage.
import { describe, expect, it } from 'vitest';
import type { ClusterEvent } from '../src/admin/api/types';
import { occurrences } from '../src/admin/core/occurrences';
import { lastOutage, type Outage } from '../src/admin/core/outage';
import { describeEffect, describeFate, describeUnlisted, nextSteps, summarize } from '../src/admin/core/outage-text';
import { describeEvent, moment } from '../src/admin/core/text';

let lastNumber = 0;
const event = (node: string, seconds: number, kind: string, more: Partial<ClusterEvent>): ClusterEvent => ({
  node,
  number: ++lastNumber,
  at_ms: seconds * 1000,
  kind,
  ...more,
});
/** A state of node one, as another node saw it. */
const state = (node: string, seconds: number, action: string, more: Partial<ClusterEvent> = {}): ClusterEvent =>
  event(node, seconds, 'member', { to: 'one', action, ...more });
const NOBODY = { kept: 0, resumed: 0, rejoined: 0, missing: 0, waited_ms: 0 };
const recovered = (seconds: number, room: string, action: string, returns: Partial<typeof NOBODY>, more: Partial<ClusterEvent> = {}): ClusterEvent =>
  event('two', seconds, 'recovered', { room, to: 'two', action, returns: { ...NOBODY, ...returns }, ...more });
const failover = (seconds: number, room: string): ClusterEvent[] => [
  event('three', seconds, 'placed', { room, to: 'two' }),
  event('three', seconds, 'rescued', { room, from: 'one', to: 'two' }),
];

const lines = (events: ClusterEvent[]): string[] => occurrences(events).map(describeEvent);
const outageOf = (events: ClusterEvent[]): Outage => lastOutage(occurrences(events), 'one') as Outage;
const fates = (outage: Outage, now_ms = 1e9): string[] => outage.rooms.map(room => `${describeFate(room)} | ${describeEffect(room, now_ms)}`);
const HEALTHY = { livingNodes: 3, isDrained: false, hasFault: false };

describe('occurrences', () => {
  it('lists a death once, however many nodes report it and however late', () => {
    const reports = [state('two', 10, 'suspect'), state('two', 11, 'dead'), state('three', 11.2, 'suspect'), state('three', 11.3, 'dead')];
    expect(lines([...reports, state('four', 20, 'suspect'), state('five', 300, 'dead')])).toEqual(['one is suspect', 'one is dead']);
  });

  it('keeps two suspicions in quick succession apart', () => {
    const seenBy = (node: string, late: number): ClusterEvent[] =>
      ['suspect', 'serving', 'suspect', 'serving'].map((action, index) => state(node, index + late, action));
    const events = [...seenBy('two', 0), ...seenBy('three', 1.5)].sort((one, other) => one.at_ms - other.at_ms);
    expect(lines(events)).toEqual(['one is suspect', 'one is serving', 'one is suspect', 'one is serving']);
  });

  it('keeps two deaths, two restarts and two logins', () => {
    const deaths = [state('two', 0, 'dead'), state('two', 60, 'restarted'), state('three', 120, 'restarted'), state('three', 180, 'dead')];
    expect(lines(deaths)).toHaveLength(4);
    expect(lines([event('two', 0, 'login', { who: 'ada' }), event('three', 0, 'login', { who: 'ada' })])).toHaveLength(2);
  });

  it('makes one line of placement, rescue and count, without changing the reports', () => {
    const events = [...failover(10, 'r'), recovered(40, 'r', 'takeover', { missing: 1, waited_ms: 30_000 })];
    expect(lines(events)).toEqual(['r continues on two, because one is gone']);
    expect(events[0]?.kind).toBe('placed');
  });

  it('puts a count without its placement at the start of the room', () => {
    const count = recovered(40, 'r', 'takeover', { missing: 1, waited_ms: 30_000 }, { from: 'one' });
    expect(occurrences([count])).toMatchObject([{ kind: 'replaced', at_ms: 10_000, recovery: count }]);
  });
});

describe('an outage', () => {
  const death = state('two', 10, 'dead', { rooms: 3, participants: 9 });

  it('accounts for each room of the last report', () => {
    const count = recovered(13, 'a', 'takeover', { kept: 1, resumed: 2, waited_ms: 2_440 }, { from: 'one', took_ms: 2_440 });
    const outage = outageOf([death, ...failover(10, 'a'), count, event('three', 25, 'lost', { room: 'b', from: 'one', participants: 4 })]);
    expect(fates(outage)).toEqual([
      'Taken over by two | 1 kept their connection, 2 resumed. The longest interruption ended 2.4 s after the failure was detected.',
      `Lost: no node reported a replica | 4 participants had not come back by ${moment(25_000)}.`,
    ]);
    expect(summarize(outage)).toBe('1 room went to two · 1 room lost · 1 room unaccounted for · 4 participants not back');
    expect(describeUnlisted(outage)).toContain('1 of its rooms');
  });

  it('claims nothing about participants that no node has counted', () => {
    const outage = outageOf([death, ...failover(10, 'a')]);
    expect(fates(outage, 20_000)).toEqual(['Placed on two | Waiting for the participants to come back…']);
    expect(fates(outage, 60_000)).toEqual(['Placed on two | No living node has a count of the participants.']);
  });

  it('shows a lost room as rebuilt once its clients have come back', () => {
    const lost = event('three', 25, 'lost', { room: 'b', from: 'one', participants: 1 });
    const back = [event('three', 28, 'placed', { room: 'b', to: 'two' }), recovered(58, 'b', 'rebuild', { resumed: 1, waited_ms: 30_000 })];
    expect(fates(outageOf([death, lost, ...back]))).toEqual(['Rebuilt on two from its clients, without a replica | 1 resumed.']);
  });

  it('has only the rooms of the latest failure, and outlasts a harmless suspicion', () => {
    const first = [death, ...failover(10, 'a'), state('two', 15, 'restarted')];
    const second = [state('two', 20, 'suspect'), ...failover(20, 'b'), state('two', 22, 'serving')];
    const outage = outageOf([...first, ...second, state('two', 90, 'suspect'), state('two', 91, 'serving')]);
    expect(outage).toMatchObject({ began_ms: 20_000, ended_ms: 22_000, rooms: [{ room: 'b' }] });
    expect(nextSteps(outage, HEALTHY).join()).not.toContain('forget');
  });

  it('counts the moves of a drain, but not earlier ones', () => {
    const moved = (seconds: number, room: string): ClusterEvent => event('three', seconds, 'moved', { room, from: 'one', to: 'two' });
    const drain = [moved(0, 'a'), event('one', 60, 'drain_started', { to: 'one' }), state('two', 60.1, 'draining'), moved(61, 'b')];
    expect(lines(drain)).toHaveLength(3);
    expect(outageOf(drain)).toMatchObject({ cause: 'drained', rooms: [{ room: 'b' }] });
    expect(nextSteps(outageOf(drain), HEALTHY)[0]).toContain('Keep the machine');
    expect(nextSteps(outageOf(drain), { ...HEALTHY, isDrained: true })[0]).toContain('you can delete');
    expect(outageOf([...drain, state('two', 63, 'left')]).cause).toBe('stopped');
    expect(outageOf([...drain, state('two', 63, 'dead')]).cause).toBe('failed');
  });

  it('advises more nodes only below three', () => {
    expect(nextSteps(outageOf([death]), HEALTHY).join()).not.toContain('three nodes');
    expect(nextSteps(outageOf([death]), { ...HEALTHY, livingNodes: 1 }).at(-1)).toContain('With 1 node, rooms have no standby');
  });
});
