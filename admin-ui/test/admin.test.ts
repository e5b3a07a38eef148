// The admin page's logic: the cluster state after each message, the next node after a failure, texts and graphs.
import { describe, expect, it } from 'vitest';
import type { ClusterEvent, Member, Quality, Recording, Room } from '../src/admin/api/types';
import { chartPoints, recordLoad, POINTS_MAX, type History } from '../src/admin/core/history';
import { originsToTry } from '../src/admin/core/origins';
import { pathOf, routeOf, type Route } from '../src/admin/core/route';
import { layers, SAMPLES_MAX, addSamples, polylinePoints } from '../src/admin/core/quality';
import { isPaused, recordingTone, workers } from '../src/admin/core/recording';
import { moment, routeOfEvent, describePlan, describeEvent, traffic } from '../src/admin/core/text';
import {
  alarms,
  apply,
  roomsByHost,
  statusOf,
  cellsByHost,
  health,
  mergeEvents,
  EMPTY_CLUSTER,
  totals,
  weight,
  type Cluster,
} from '../src/admin/core/cluster';

const RECORDINGS = { capturing: 3, waiting: 2, composing: 1, slots: 1, work_minutes: 0 };
const IDLE = {
  cpu_millicores: 0,
  egress_mbps: 0,
  egress_kbps: 0,
  rooms: 0,
  participants: 0,
  control_lag_ms: 0,
  media_lag_ms: 0,
  shedding_level: 0,
  recordings: RECORDINGS,
};
const member = (node_id: string, more: Partial<Member> = {}): Member => ({
  node_id,
  boot_id: 1,
  state: 'serving',
  address: '10.0.0.1:7946',
  roles: ['room'],
  region: 'eu',
  version: '1',
  capacity: { cpu_millicores: 2000, egress_mbps: 1000 },
  load: { ...IDLE, cpu_millicores: 500, egress_mbps: 100, rooms: 1, participants: 2, media_lag_ms: 32 },
  rooms: 1,
  http: `http://${node_id}:7880`,
  ready: true,
  cordoned: false,
  ...more,
});
const room = (name: string, host: string, more: Partial<Room> = {}): Room => ({
  name,
  host,
  epoch: 1,
  standby: 'two',
  participants: 2,
  tracks: 2,
  subscriptions: 2,
  ...more,
});
const event = (number: number, more: Partial<ClusterEvent> = {}): ClusterEvent => ({
  node: 'one',
  number,
  at_ms: number,
  kind: 'moved',
  room: 'r',
  from: 'one',
  to: 'two',
  epoch: 2,
  action: null,
  who: null,
  why: null,
  took_ms: null,
  ...more,
});
const cluster = (more: Partial<Cluster> = {}): Cluster => ({
  ...EMPTY_CLUSTER,
  feed: 'one@1',
  sequence: 1,
  node: 'one',
  nodes: { one: member('one'), two: member('two') },
  rooms: { 'r@one': room('r', 'one') },
  ...more,
});

describe('cluster state', () => {
  it('applies changes and removals', () => {
    const after = apply(cluster(), { type: 'change', sequence: 2, rooms: { 'r@one': null, 'r@two': room('r', 'two') }, events: [event(1)] });
    expect(Object.keys(after.rooms)).toEqual(['r@two']);
    expect(after.nodes).toEqual(cluster().nodes);
    expect(after.events).toHaveLength(1);
  });

  it('ignores a change that it has already applied', () => {
    const before = cluster({ sequence: 5 });
    expect(apply(before, { type: 'change', sequence: 5, rooms: {} })).toBe(before);
  });

  it('keeps earlier events after a snapshot from another node', () => {
    const before = cluster({ events: [event(1), event(2)] });
    const after = apply(before, { ...cluster({ feed: 'two@1', sequence: 0, node: 'two', events: [event(2), event(3)] }), type: 'snapshot' });
    expect(after.events.map(({ number }) => number)).toEqual([1, 2, 3]);
    expect(after.feed).toBe('two@1');
  });

  it('sorts late events by time', () => {
    expect(mergeEvents([event(1), event(5)], [event(3)]).map(({ number }) => number)).toEqual([1, 3, 5]);
  });

  it('counts nodes by state and rooms by host', () => {
    const state = cluster({ nodes: { one: member('one'), two: member('two', { state: 'dead' }) } });
    expect(totals(state)).toMatchObject({ serving: 1, dead: 1, rooms: 1, participants: 2, egress: 100_000, budget: 1_000_000, ...RECORDINGS });
    const cordoned = cluster({ nodes: { one: member('one'), two: member('two', { ready: false }) } });
    expect(totals(cordoned)).toMatchObject({ serving: 1, cordoned: 1 });
    expect([...roomsByHost(state)].map(([host, rooms]) => [host, rooms.length])).toEqual([
      ['one', 1],
      ['two', 0],
    ]);
  });

  it('raises no alarm for a node that has left', () => {
    const state = cluster({ nodes: { one: member('one'), two: member('two', { state: 'left' }) } });
    expect(totals(state)).toMatchObject({ serving: 1, dead: 0, left: 1, egress: 100_000 });
    expect(alarms(state)).toEqual([]);
    expect(originsToTry('http://one:7880', state)).toEqual(['http://one:7880']);
  });

  it('reports duplicate rooms, suspect or slow nodes, and mismatches', () => {
    const state = cluster({
      nodes: { one: member('one'), two: member('two', { state: 'suspect' }) },
      rooms: { 'r@one': room('r', 'one'), 'r@two': room('r', 'two') },
      audit: {
        participants_by_room: 1,
        participants_by_node: 2,
        connected: 1,
        sessions: 1,
        rooms_twice: 1,
        mismatches: ['sessions'],
        found: ['ada has a WebSocket here and is not in r'],
      },
    });
    expect(alarms(state).map(({ text }) => text)).toEqual([
      'Room r is on 2 nodes',
      'Node two is suspect',
      'On one: ada has a WebSocket here and is not in r',
    ]);
    expect(alarms(cluster())).toEqual([]);
    const reported_ms = 5_000_000;
    const mismatch = event(1, { node: 'two', kind: 'mismatch', why: 'eve is listed and has left', at_ms: reported_ms });
    const late = (after_ms: number) => alarms(cluster({ node: 'one', events: [mismatch] }), reported_ms + after_ms).map(({ text }) => text);
    expect([late(1000), late(3_600_000)]).toEqual([['Recently on two: eve is listed and has left'], []]);
    const slow = member('one', {
      load: { ...IDLE, cpu_millicores: 1, egress_mbps: 1, rooms: 1, participants: 1, control_lag_ms: 256 },
    });
    expect(alarms(cluster({ nodes: { one: slow } }))).toEqual([
      { text: 'Node one is slow: its processing delay is 256 ms', tone: 'warn', node: 'one' },
    ]);
  });

  it('derives the health of a room from its host and standby', () => {
    expect(health(cluster(), room('r', 'one'))).toBe('good');
    expect(health(cluster(), room('r', 'one', { standby: null }))).toBe('warn');
    expect(health(cluster({ nodes: { one: member('one') } }), room('r', 'one', { standby: null }))).toBe('good');
    expect(health(cluster(), room('r', 'nine'))).toBe('bad');
    const [known, state] = [new WeakMap(), cluster()];
    const [first] = cellsByHost(state, new Map(), known).get('one') ?? [];
    expect(cellsByHost({ ...state }, new Map(), known).get('one')?.[0]).toBe(first);
    expect(cellsByHost({ ...state, nodes: { one: member('one', { state: 'suspect' }) } }, new Map(), known).get('one')?.[0]?.health).toBe('warn');
    expect([weight(room('r', 'one', { subscriptions: 0, participants: 0 })), weight(room('r', 'one', { subscriptions: 900 }))]).toEqual([1, 8]);
  });
});

describe('routes and other nodes', () => {
  it('maps every view to a path and back, with any room name', () => {
    const routes: Route[] = [
      { view: 'topology' },
      { view: 'rooms' },
      { view: 'timeline' },
      { view: 'reports' },
      { view: 'room', name: 'a/b ä?#%' },
      { view: 'node', name: 'n1' },
    ];
    for (const route of routes) expect(routeOf(pathOf(route))).toEqual(route);
    for (const name of ['.', '..', '$..'])
      expect(routeOf(new URL(pathOf({ view: 'room', name }), 'http://localhost').pathname)).toEqual({ view: 'room', name });
    expect(routeOf('/admin/rooms/%E0%A4%A')).toEqual({ view: 'rooms' });
  });

  const nodes = (more: (name: string) => Partial<Member> = () => ({})): Cluster =>
    cluster({ node: 'one', nodes: Object.fromEntries(['one', 'two', 'three'].map(name => [name, member(name, more(name))])) });

  it('tries the other live nodes first after a node has failed', () => {
    expect(originsToTry('http://one:7880', nodes())).toEqual(['http://two:7880', 'http://three:7880', 'http://one:7880']);
    expect(
      originsToTry(
        'http://one:7880',
        nodes(name => (name === 'two' ? { state: 'dead' } : { http: name === 'three' ? '' : 'http://one:7880' })),
      ),
    ).toEqual(['http://one:7880']);
  });

  it('tries a load balancer before each node', () => {
    const all = originsToTry('http://admin.example', nodes());
    expect(all.slice(0, 4)).toEqual(['http://admin.example', 'http://two:7880', 'http://admin.example', 'http://three:7880']);
    expect(all.at(-1)).toBe('http://one:7880');
  });

  it('tries only encrypted nodes from an encrypted page', () => {
    expect(originsToTry('https://admin.example', nodes())).toEqual(['https://admin.example']);
    const secured = nodes(name => ({ http: `https://${name}.example` }));
    expect(originsToTry('https://one.example', secured)).toEqual(['https://two.example', 'https://three.example', 'https://one.example']);
  });
});

describe('texts and graphs', () => {
  it('summarizes a drain plan in one line', () => {
    const to = (name: string | null) => ({ room: 'r', participants: 1, to: name });
    expect(describePlan({ node_id: 'n1', fits: true, rooms: [to('n2'), to('n2'), to('n3')] })).toBe('3 rooms → n2: 2, n3: 1, fits');
    expect(describePlan({ node_id: 'n1', fits: false, rooms: [to(null)] })).toBe('1 room → no node, 1 without a host');
    expect(describePlan({ node_id: 'n1', fits: true, rooms: [] })).toBe('No rooms to move');
  });

  it('describes an event in one describeEvent', () => {
    expect(describeEvent(event(1))).toBe('r moved from one to two');
    expect(describeEvent(event(1, { kind: 'ordered', who: 'ada', action: 'drain', room: null, to: 'one' }))).toBe('ada requested: drain → one');
    expect(describeEvent(event(1, { kind: 'sung' }))).toBe('sung');
  });

  it('links an event to its room or node, and adds the date of earlier days', () => {
    expect(routeOfEvent(event(1))).toEqual({ view: 'room', name: 'r' });
    expect(routeOfEvent(event(1, { kind: 'member', room: null, to: 'two' }))).toEqual({ view: 'node', name: 'two' });
    expect(routeOfEvent(event(1, { kind: 'login', room: null, to: null }))).toBeUndefined();
    const [evening, night] = [new Date(2026, 11, 16, 22, 5).getTime(), new Date(2026, 11, 17, 3, 0).getTime()];
    expect([moment(night, night), moment(evening, night)]).toEqual(['03:00:00', expect.stringMatching(/16.*22:05/)]);
  });

  it('keeps the load of 15 minutes', () => {
    const history: History = new Map();
    for (let at = 0; at < POINTS_MAX + 10; at += 1) recordLoad(history, cluster(), at);
    const series = history.get('one');
    expect(series?.at).toHaveLength(POINTS_MAX);
    expect([series?.at[0], series?.cpu[0], series?.people.length]).toEqual([10, 0.5, POINTS_MAX]);
  });

  it('draws the minutes of the node before the seconds of the page', () => {
    const minute = (at_s: number) => ({ at_s, cpu_millicores: 1500, egress_kbps: 340, lag_ms: 0, participants: 4 });
    const seen = { at: [200, 201], cpu: [1, 2], egress: [0, 0], lag: [0, 0], people: [5, 6] };
    const minutes = [minute(60), minute(120), minute(180), minute(240)];
    expect(chartPoints(minutes, seen, 'people', 100)).toEqual([
      [120, 180, 200, 201],
      [4, 4, 5, 6],
    ]);
    expect(chartPoints(minutes, seen, 'cpu', 201)).toEqual([[201], [2]]);
    expect(chartPoints(minutes, undefined, 'egress', 200)).toEqual([[240], [0.34]]);
  });

  it('shows little traffic in kilobits', () => {
    expect([0, 340, 2_560, 100_000, 1_200_000].map(traffic)).toEqual(['0 Mbit/s', '340 kbit/s', '2.6 Mbit/s', '100 Mbit/s', '1.2 Gbit/s']);
  });

  it('names the fault, the problems and the overload of a living node', () => {
    const one = member('one', { state: 'draining', fault: { kind: 'media', why: 'a media thread is stuck', out_of_service: true } });
    const load = { ...IDLE, shedding: 'it sends no video' };
    const problems = [{ kind: 'disk_full', why: 'its disk is full' }];
    const nodes = { one, two: member('two', { load, problems }), three: member('three', { load, problems, state: 'left' }) };
    expect(statusOf(one)).toBe('unusable');
    expect(alarms(cluster({ nodes, rooms: {} })).map(alarm => alarm.text)).toEqual([
      'Node one is out of service: a media thread is stuck',
      'Node two has a problem: its disk is full',
      'Node two is overloaded: it sends no video',
    ]);
  });

  it('names a draining node without rooms drained', () => {
    expect(statusOf(member('one', { state: 'draining', rooms: 2 }))).toBe('draining');
    expect(statusOf(member('one', { state: 'draining', rooms: 0 }))).toBe('drained');
    expect(statusOf(member('one', { ready: false }))).toBe('cordoned');
  });
});

describe('quality', () => {
  const sample = (packets: number, missing: number): Quality => ({
    sid: 'p',
    connected: true,
    rtt_ms: 20,
    estimate_bps: 1,
    received_bps: packets * 10,
    packets,
    missing,
    layers: [[100_000, 400_000], [32_000]],
    sending: 1,
    paused: 0,
    nacks: 0,
  });

  it('is the loss since the previous sample; a new host resets it', () => {
    const first = addSamples(new Map(), [sample(100, 0)]);
    const second = addSamples(first, [sample(190, 10)]);
    expect([first.get('p')?.loss, second.get('p')?.loss]).toEqual([0, 0.1]);
    expect(addSamples(second, [sample(190, 10)]).get('p')?.loss).toBeUndefined();
    expect(addSamples(second, [sample(50, 50)]).get('p')?.loss).toBe(0.5);
  });

  it('keeps and draws the samples of two minutes', () => {
    let lines = new Map();
    for (let count = 0; count < SAMPLES_MAX + 5; count += 1) lines = addSamples(lines, [sample(count, 0)]);
    expect(lines.get('p').received).toHaveLength(SAMPLES_MAX);
    expect(polylinePoints([0, 10], 80, 18)).toBe('78.6,17.0 80.0,1.0');
    expect(layers(sample(1, 0))).toBe('100/400 · 32');
  });
});

describe('recordings', () => {
  const recording: Recording = {
    id: 'EG_a',
    room: 'r',
    status: 'active',
    started_ms: 1,
    ended_ms: 0,
    details: '',
    recorder: 'one',
    composers: [],
    streams: [],
    error: '',
    file: null,
  };

  it('have the nodes that work on them and their pause state', () => {
    expect([isPaused(recording), recordingTone(recording), workers(recording)]).toEqual([false, 'accent', 'on one']);
    const paused = { ...recording, details: 'paused', recorder: null, composers: ['two', 'three'] };
    expect([isPaused(paused), recordingTone(paused), workers(paused)]).toEqual([true, 'warn', 'on two, three']);
  });
});
