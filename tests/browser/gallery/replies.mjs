// Responses of the admin API for the gallery: a cluster with three nodes, of which one has died.
const MINUTE_MS = 60_000;
const now = Date.now();
const API = '/admin/api/v1';

const node = (node_id, more = {}) => ({
  node_id,
  boot_id: now - 9 * 24 * 60 * MINUTE_MS,
  state: 'serving',
  address: '10.0.0.1:7946',
  roles: ['room', 'record', 'transcode'],
  region: 'fra',
  version: '0.9.0',
  capacity: { cpu_millicores: 4000, egress_mbps: 1000 },
  load: {
    cpu_millicores: 1340,
    egress_mbps: 312,
    egress_kbps: 312_400,
    rooms: 3,
    participants: 41,
    control_lag_ms: 1,
    media_lag_ms: 2,
    recordings: { capturing: 1, waiting: 0, composing: 1, slots: 2, work_minutes: 4 },
  },
  rooms: 3,
  http: `https://${node_id}.example.org`,
  ready: true,
  ...more,
});
const room = (name, host, participants, more = {}) => ({
  name,
  host,
  epoch: 3,
  standby: host === 'one' ? 'two' : 'one',
  participants,
  tracks: 2 * participants,
  subscriptions: participants * participants,
  recordings: 0,
  ...more,
});
const MATHS = { room: 'kfw-qzrm-tpa', title: 'Maths 7B' };
const event = (number, minutes, kind, more) => ({
  node: 'one',
  number,
  at_ms: now - minutes * MINUTE_MS,
  kind,
  room: null,
  from: null,
  to: null,
  epoch: null,
  action: null,
  who: null,
  why: null,
  took_ms: null,
  ...more,
});
const PHASES = '; copied in 71 ms, frozen for 13 ms';
const events = [
  event(1, 90, 'placed', { room: 'standup', to: 'three' }),
  event(2, 70, 'placed', { room: 'all hands', to: 'one' }),
  event(3, 41, 'login', { who: 'ada' }),
  event(4, 40, 'ordered', { who: 'ada', action: 'move', room: 'design review', to: 'two' }),
  event(5, 40, 'moved', { room: 'design review', from: 'one', to: 'two', epoch: 3, took_ms: 84, why: `as ordered${PHASES}` }),
  event(6, 12, 'member', { to: 'three', action: 'dead', rooms: 2, participants: 9 }),
  event(7, 12, 'rescued', { room: 'standup', title: 'Daily stand-up', from: 'three', to: 'two', took_ms: 410 }),
  event(8, 12, 'recovered', {
    room: 'standup',
    from: 'three',
    to: 'two',
    action: 'takeover',
    took_ms: 2_400,
    returns: { kept: 6, resumed: 1, rejoined: 0, missing: 0, waited_ms: 2_400 },
  }),
  event(9, 11.75, 'lost', { room: 'interview', from: 'three', participants: 2 }),
  event(10, 3, 'recording', { room: 'all hands', action: 'active' }),
  event(11, 2, 'moved', { ...MATHS, from: 'two', to: 'one', took_ms: 84, why: `the loads of the nodes were uneven${PHASES}` }),
];
const rooms = [
  room('all hands', 'one', 38, { recordings: 1 }),
  room('support', 'one', 2),
  room('quarterly-planning-of-the-whole-department', 'one', 1, { standby: null }),
  room(MATHS.room, 'one', 25, { title: MATHS.title }),
  room('standup', 'two', 7, { title: 'Daily stand-up' }),
  room('xbd-hnwe-rsu', 'two', 3, { title: 'Parents’ evening of the classes 7A, 7B and 7C, with the head teacher' }),
  room('design review', 'two', 4),
];

/** The live stream: the message that a page receives when it opens. */
export const SNAPSHOT = {
  type: 'snapshot',
  feed: 'one@1',
  sequence: 1,
  node: 'one',
  nodes: {
    one: node('one'),
    two: node('two', { region: 'ams', address: '10.0.0.2:7946' }),
    three: node('three', { state: 'dead', ready: false, rooms: 0, address: '10.0.0.3:7946' }),
  },
  rooms: Object.fromEntries(rooms.map(each => [`${each.name}@${each.host}`, each])),
  missing: [],
  audit: null,
  events,
};

const hosts = ['one', 'two', 'four', 'five', 'six'];
const roomNames =
  'all hands,standup,design review,support,sales call,interview,retro,onboarding,webinar,planning,office hours,legal,incident,demo,hiring,board,research';
const manyRooms = roomNames.split(',').map((name, index) => room(name, hosts[index % hosts.length], 2 + ((index * 5) % 11)));
const busyNode = (name, index) => {
  const own = manyRooms.filter(({ host }) => host === name);
  const participants = own.reduce((sum, each) => sum + each.participants, 0);
  const traffic = { cpu_millicores: 45 * participants, egress_mbps: 11 * participants, egress_kbps: 11_000 * participants };
  return node(name, {
    address: `10.0.1.${index + 1}:7946`,
    zone: `fra-${'abc'[index % 3]}`,
    rooms: own.length,
    load: { ...node(name).load, ...traffic, rooms: own.length, participants },
  });
};

/** A larger cluster, whose other nodes have taken over the rooms of the dead one. */
export const SIX_NODES = {
  ...SNAPSHOT,
  nodes: { ...Object.fromEntries(hosts.map((name, index) => [name, busyNode(name, index)])), three: { ...SNAPSHOT.nodes.three, zone: 'fra-c' } },
  rooms: Object.fromEntries(manyRooms.map(each => [`${each.name}@${each.host}`, each])),
};

/** A node that is out of service, and an overloaded one. */
export const TROUBLED = {
  ...SNAPSHOT,
  nodes: {
    one: node('one', { load: { ...SNAPSHOT.nodes.one.load, shedding: 'it sends only the cameras of speakers' } }),
    two: node('two'),
    three: node('three', { state: 'draining', rooms: 0, fault: { why: 'its public address has stopped answering', out_of_service: true } }),
  },
};

const people = ['Ana López', 'Jonas Weber', 'Mei Tanaka', 'Samuel Okafor'];
const participants = people.map((name, index) => ({
  identity: name.toLowerCase().replaceAll(' ', '-'),
  sid: `PA_${index}`,
  name,
  state: 'ACTIVE',
  entry: index % 2 ? 'two' : 'one',
  connected: index !== 3,
  tracks: 2,
  subscriptions: 6,
  joined_at_ms: now - (50 - index) * MINUTE_MS,
}));
const quality = participants.map(({ sid, connected }, index) => ({
  sid,
  connected,
  rtt_ms: 12 + 31 * index,
  estimate_bps: 4_200_000 - 900_000 * index,
  received_bps: 1_900_000 - 300_000 * index,
  packets: 90_000,
  missing: 120 * index,
  layers: [[120_000, 410_000, 1_400_000], [32_000]],
  sending: 6,
  paused: index === 2 ? 1 : 0,
  nacks: 3,
}));
const recording = (id, name, status, more = {}) => ({
  id,
  room: name,
  status,
  started_ms: now - 95 * MINUTE_MS,
  ended_ms: now - 35 * MINUTE_MS,
  details: '',
  recorder: 'one',
  composers: [],
  composed_percent: null,
  error: '',
  file: null,
  ...more,
});
const minutes = Array.from({ length: 240 }, (_, index) => ({
  at_s: Math.floor(now / 1000) - (239 - index) * 60,
  cpu_millicores: 900 + 500 * Math.sin(index / 30),
  egress_kbps: 200_000 + 110_000 * Math.sin(index / 30),
  lag_ms: 2,
  participants: 30 + Math.round(12 * Math.sin(index / 30)),
}));
/** Minutes that end at a node's present load. */
const minutesOf = ({ load }, phase) =>
  minutes.map((minute, index) => {
    const ago = minutes.length - 1 - index;
    const factor = 1 + 0.5 * (Math.sin(phase + ago / 9) - Math.sin(phase)) * Math.exp(-ago / 90) + 0.04 * Math.sin(ago * 2.3);
    return { ...minute, cpu_millicores: load.cpu_millicores * factor, egress_kbps: load.egress_kbps * factor };
  });
const loadsOf = ({ nodes }) =>
  Object.fromEntries(Object.values(nodes).map((each, index) => [`${API}/nodes/${each.node_id}/load`, { minutes: minutesOf(each, 2 * index) }]));
const even = { state: 'even', limit_percent: 15, waits: null, nodes: [], moves: [] };
const file = { name: 'standup-2026-03-02.mp4', bytes: 412_000_000, duration_ms: 60 * MINUTE_MS, location: '/files/standup.mp4' };

export const admin = {
  [`${API}/session`]: { name: 'ada', role: 'operator', until_s: Math.floor(now / 1000) + 3_600 },
  [`${API}/events`]: { events: events.filter(({ room: name }) => name === 'all hands') },
  [`${API}/rooms/all%20hands`]: { name: 'all hands', sid: 'RM_demo', host: 'one', epoch: 3, standby: 'two', participants, recordings: ['EG_1'] },
  [`${API}/rooms/all%20hands/quality`]: { participants: quality },
  [`${API}/nodes/one/drain`]: { stage: 'serving', rooms_left: 3, entries: 41, rooms: [] },
  [`${API}/nodes/three/drain`]: { stage: 'serving', rooms_left: 0, entries: 0, rooms: [] },
  ...loadsOf(SNAPSHOT),
  [`${API}/rebalance`]: even,
  [`${API}/recordings`]: {
    recordings: [
      recording('EG_1', 'all hands', 'active', { started_ms: now - 3 * MINUTE_MS, ended_ms: 0 }),
      recording('EG_2', 'design review', 'ending', { composers: ['two'], composed_percent: 62 }),
      recording('EG_3', 'standup', 'complete', { file }),
      recording('EG_4', 'support', 'failed', { error: 'the disk of node three was full' }),
    ],
  },
  [`${API}/reports`]: {
    reports: ['standup', 'design review', 'support'].map((name, index) => ({
      sid: `RM_${index}`,
      room: name,
      started_ms: now - (26 + index) * 60 * MINUTE_MS,
      ended_ms: now - (25 + index) * 60 * MINUTE_MS,
      people: 4 + index,
      title: index ? null : 'Daily stand-up',
    })),
    next: '1.RM_2',
  },
  [`${API}/reports/RM_0`]: {
    participants: [{ identity: 'ada', name: 'Ada', sessions: 1, joined_ms: now, present_ms: 3e5, spoke_ms: 4e4, tracks: {}, quality_ms: {} }],
  },
  [`${API}/reports/RM_0/participants/ada`]: {
    clients: ['js SDK 2.15.0, chrome 140, macOS'],
    samples: Array.from({ length: 60 }, (_, step) => ({
      at_ms: now + step * 5_000,
      length_ms: 5_000,
      ...(step >= 20 && step < 24
        ? { loss_up_percent: 30, up_kbps: 300, round_trip_ms: 240 }
        : { loss_up_percent: 0, up_kbps: 1_400, round_trip_ms: 35 }),
      loss_down_percent: step % 2,
      down_kbps: 2_100,
    })),
    events: [
      { at_ms: now, kind: 'joined', detail: 'one' },
      { at_ms: now, kind: 'transport', detail: 'udp' },
      { at_ms: now + 3 * MINUTE_MS, kind: 'moved', detail: 'two' },
    ],
  },
  [`${API}/files`]: { files: [{ id: 'FI_0', name: 'plan.pdf', bytes: 120_000, room: 'standup', sender: 'ada', uploaded_ms: now }] },
  [`${API}/meetings`]: { meetings: [{ room: 'standup', title: 'Daily stand-up', owner: 'password:ada', created_ms: now }] },
};

export const SIX_NODES_REPLIES = { ...admin, ...loadsOf(SIX_NODES) };

const newcomer = node('four', {
  load: { ...node('four').load, cpu_millicores: 80, egress_mbps: 0, egress_kbps: 0, rooms: 0, participants: 0 },
  rooms: 0,
});
const zoned = [node('one'), node('two'), newcomer].map((each, index) => [each.node_id, { ...each, zone: `eu-central-1${'abc'[index]}` }]);
const uneven = {
  state: 'uneven',
  limit_percent: 15,
  waits: 'the rooms that would help have moved in the last ten minutes',
  nodes: [
    { node_id: 'four', percent: 2, percent_after: 22 },
    { node_id: 'one', percent: 34, percent_after: 21 },
    { node_id: 'two', percent: 34, percent_after: 27 },
  ],
  moves: [
    { room: MATHS.room, participants: 25, from: 'one', to: 'four', is_noticed: false, error: null },
    { room: 'xbd-hnwe-rsu', participants: 3, from: 'two', to: 'four', is_noticed: true, error: null },
  ],
};

/** Three zones, of which one has a node that has just started and is still empty. */
export const UNEVEN = {
  snapshot: { ...SNAPSHOT, nodes: Object.fromEntries(zoned) },
  replies: { ...admin, [`${API}/nodes/four/load`]: { minutes: minutesOf(newcomer, 0).slice(-4) }, [`${API}/rebalance`]: uneven },
};

/** The same cluster, where the second move of a rebalance fails. */
export const FAILED_MOVE = {
  ...UNEVEN,
  replies: {
    ...UNEVEN.replies,
    [`${API}/rebalance`]: { ...uneven, moves: [uneven.moves[0], { ...uneven.moves[1], error: 'node four did not answer' }] },
  },
};

const parts = [
  ['one', 'fra', 12],
  ['two', 'fra', 250],
  ['two', 'fra', 250],
  ['four', 'fra', 180],
  ['five', 'nyc', 250],
  ['six', 'sin', 64],
].map(([host, region, count], index) => {
  const id = index ? `SR_k3Xw9QpLm2a${index}` : null;
  return { ...room(id ? `lecture~${id}` : 'lecture', host, count), id, region };
});
const lecture = room('lecture', 'one', 1_006, { parts });
const trunk = (from, to, more) => ({
  from,
  to,
  state: 'up',
  round_trip_ms: 0.4,
  bps: 4_300_000,
  loss: 0,
  repaired: 0,
  unrepaired: 0,
  tracks: 4,
  ...more,
});

/** A lecture on five nodes in three regions. */
export const LARGE_ROOM = {
  snapshot: { ...SIX_NODES, rooms: { ...SIX_NODES.rooms, 'lecture@one': lecture } },
  replies: {
    ...SIX_NODES_REPLIES,
    [`${API}/events`]: { events: [] },
    [`${API}/rooms/lecture`]: {
      ...lecture,
      sid: 'RM_lecture',
      recordings: [],
      participant_count: lecture.participants,
      participants: participants.map((each, index) => ({ ...each, host: parts[index].host })),
    },
    [`${API}/rooms/lecture/quality`]: { participants: quality },
    [`${API}/trunks`]: {
      missing: [],
      trunks: [
        trunk('five', 'one', { bps: 640_000, tracks: 2, round_trip_ms: 84, loss: 0.002, repaired: 31 }),
        trunk('five', 'two', { bps: 0, tracks: 2, round_trip_ms: null, state: 'down' }),
        trunk('one', 'five', { round_trip_ms: 84, loss: 0.003, repaired: 212 }),
        trunk('one', 'four'),
        trunk('one', 'six', { bps: 1_200_000, round_trip_ms: 162, loss: 0.041, repaired: 1_930, unrepaired: 6, state: 'congested' }),
        trunk('one', 'two'),
      ],
    },
  },
};

export const loggedOut = { [`${API}/session`]: [401, 'log in'] };
