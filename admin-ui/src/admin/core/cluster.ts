// State of the cluster from the live stream: a snapshot, then numbered changes. Pure.
import type { Change, ClusterEvent, Member, Patch, Room, Snapshot } from '../api/types';
import { publicName } from './subroom';
import { roomLabel, type Titles } from './titles';

export type Cluster = Omit<Snapshot, 'type'>;

/** False for nodes that have died or left; they stay listed for a while. */
export function isAlive(member: Member): boolean {
  return member.state !== 'dead' && member.state !== 'left';
}

/** Events that are stored. */
export const EVENTS_MAX = 2000;

export const EMPTY_CLUSTER: Cluster = { feed: '', sequence: 0, node: '', nodes: {}, rooms: {}, missing: [], audit: null, events: [] };

/** Applies a message; returns the same object if nothing has changed. */
export function apply(cluster: Cluster, message: Snapshot | Change): Cluster {
  if (message.type === 'snapshot') {
    const { type: _, ...snapshot } = message;
    // A snapshot from another node has only that node's events; events from before are kept.
    return { ...snapshot, events: mergeEvents(cluster.events, snapshot.events) };
  }
  if (message.sequence <= cluster.sequence) return cluster;
  return {
    ...cluster,
    sequence: message.sequence,
    nodes: message.nodes ? applyPatch(cluster.nodes, message.nodes) : cluster.nodes,
    rooms: message.rooms ? applyPatch(cluster.rooms, message.rooms) : cluster.rooms,
    missing: message.missing ?? cluster.missing,
    audit: message.audit === undefined ? cluster.audit : message.audit,
    events: message.events ? mergeEvents(cluster.events, message.events) : cluster.events,
  };
}

function applyPatch<T>(before: Record<string, T>, patch: Patch<T>): Record<string, T> {
  const after = { ...before };
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete after[key];
    else after[key] = value;
  }
  return after;
}

export function keyOf(event: ClusterEvent): string {
  return `${event.node} ${event.at_ms} ${event.number}`;
}

/** Merges two lists by time without duplicates; beyond the limit the oldest events are dropped. */
export function mergeEvents(one: ClusterEvent[], other: ClusterEvent[]): ClusterEvent[] {
  if (other.length === 0) return one;
  const known = new Set(one.map(keyOf));
  const added = other.filter((event) => !known.has(keyOf(event)));
  if (added.length === 0) return one;
  const all = [...one, ...added];
  const last = one.at(-1);
  if (last && added.some((event) => event.at_ms < last.at_ms)) all.sort((a, b) => a.at_ms - b.at_ms || a.number - b.number);
  else if (!last) all.sort((a, b) => a.at_ms - b.at_ms || a.number - b.number);
  return all.slice(-EVENTS_MAX);
}

export interface Totals {
  serving: number;
  /** Nodes that serve their rooms and accept no new ones. */
  cordoned: number;
  suspect: number;
  draining: number;
  drained: number;
  unusable: number;
  dead: number;
  left: number;
  rooms: number;
  participants: number;
  /** Outgoing media and its limit, kilobits per second. */
  egress: number;
  budget: number;
  /** Recorded rooms, recordings that wait for composition or are composed, and the capacity for compositions. */
  capturing: number;
  waiting: number;
  work_minutes: number;
  composing: number;
  slots: number;
}

export function totals(cluster: Cluster): Totals {
  const sum: Totals = {
    serving: 0, cordoned: 0, suspect: 0, draining: 0, drained: 0, unusable: 0, dead: 0, left: 0, rooms: 0, participants: 0, egress: 0, budget: 0, capturing: 0, waiting: 0, work_minutes: 0, composing: 0, slots: 0,
  };
  for (const member of Object.values(cluster.nodes)) {
    const status = statusOf(member);
    sum[status] += 1;
    if (!isAlive(member)) continue;
    sum.egress += egressKbps(member);
    sum.budget += (member.capacity?.egress_mbps ?? 0) * 1000;
    for (const what of ['capturing', 'waiting', 'composing', 'slots', 'work_minutes'] as const) sum[what] += member.load?.recordings?.[what] ?? 0;
  }
  for (const room of Object.values(cluster.rooms)) {
    sum.rooms += 1;
    sum.participants += room.participants;
  }
  return sum;
}

/** Root and subrooms of a large room, otherwise the room itself. */
export function partsOf(room: Room): Room[] {
  return room.parts ?? [room];
}

/** Rooms and subrooms by host, sorted by name; every node has a list. */
export function roomsByHost(cluster: Cluster): Map<string, Room[]> {
  const hosts = new Map<string, Room[]>(Object.keys(cluster.nodes).map((node) => [node, []]));
  for (const room of Object.values(cluster.rooms).flatMap(partsOf)) {
    const list = hosts.get(room.host);
    if (list) list.push(room);
    else hosts.set(room.host, [room]);
  }
  for (const list of hosts.values()) list.sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  return hosts;
}

/** A problem that needs attention, with its node or room. */
export interface Alarm {
  text: string;
  tone: 'bad' | 'warn';
  node?: string;
  room?: string;
}

/** Time for which a mismatch on another node stays an alarm, milliseconds. */
const MISMATCH_MS = 600_000;

/** A living node's fault, problems and overload. */
export function nodeAlarms(member: Member): Alarm[] {
  const { node_id: node, fault, load } = member;
  const found: Alarm[] = [];
  if (fault) found.push({ text: `Node ${node} ${fault.out_of_service ? 'is out of service' : 'has a fault'}: ${fault.why}`, tone: 'bad', node });
  for (const { why } of member.problems ?? []) found.push({ text: `Node ${node} has a problem: ${why}`, tone: 'bad', node });
  if (load?.shedding) found.push({ text: `Node ${node} is overloaded: ${load.shedding}`, tone: 'warn', node });
  return isAlive(member) ? found : [];
}

/** All alarms, the most severe first. */
export function alarms(cluster: Cluster, now_ms = Date.now()): Alarm[] {
  const found = Object.values(cluster.nodes).flatMap(nodeAlarms);
  const hostCounts = new Map<string, number>();
  for (const room of Object.values(cluster.rooms)) hostCounts.set(room.name, (hostCounts.get(room.name) ?? 0) + 1);
  for (const [name, times] of hostCounts) if (times > 1) found.push({ text: `Room ${name} is on ${times} nodes`, tone: 'bad', room: name });
  for (const member of Object.values(cluster.nodes)) {
    const report = (text: string, tone: Alarm['tone']): void => void found.push({ text: `Node ${member.node_id} ${text}`, tone, node: member.node_id });
    if (member.state === 'dead') report('is dead', 'bad');
    else if (member.state === 'suspect') report('is suspect', 'warn');
    else if (cpuShare(member) > 0.9) report('has no CPU left', 'warn');
    else if (egressShare(member) > 0.9) report('has no bandwidth left', 'warn');
    else if (lagMs(member) > LAG_MS_GOOD) report(`is slow: its processing delay is ${lagMs(member)} ms`, 'warn');
  }
  for (const node of cluster.missing) found.push({ text: `Node ${node} does not report its rooms`, tone: 'warn', node });
  for (const { node, why } of cluster.events.filter(({ kind, node, at_ms }) => kind === 'mismatch' && node !== cluster.node && at_ms > now_ms - MISMATCH_MS))
    found.push({ text: `Recently on ${node}: ${why ?? 'counters did not match'}`, tone: 'warn', node });
  for (const what of cluster.audit?.found ?? []) found.push({ text: `On ${cluster.node}: ${what}`, tone: 'warn', node: cluster.node });
  return found.sort((a, b) => Number(a.tone === 'warn') - Number(b.tone === 'warn'));
}

export type Health = 'good' | 'warn' | 'bad';

/** Health of the room, or of its worst part. */
export function health(cluster: Cluster, room: Room): Health {
  const all = partsOf(room).map((part) => healthOnHost(cluster.nodes[part.host]?.state, hasOtherServingNode(cluster, part.host), part));
  return all.includes('bad') ? 'bad' : all.includes('warn') ? 'warn' : 'good';
}

function healthOnHost(state: Member['state'] | undefined, others: boolean, room: Room): Health {
  if (!state || state === 'dead' || state === 'left') return 'bad';
  if (state === 'suspect') return 'warn';
  return others && !room.standby ? 'warn' : 'good';
}

function hasOtherServingNode(cluster: Cluster, host: string): boolean {
  return Object.values(cluster.nodes).some((node) => node.node_id !== host && node.state === 'serving');
}

/** A room in the box of its host. */
export interface Cell {
  name: string;
  label: string;
  /** The label, followed by the room's name if the label is a title. */
  fullLabel: string;
  health: Health;
  weight: number;
  participants: number;
}

export type Cells = WeakMap<Room, Cell>;

/** Cells by host. A cell without changes stays the same object, so that Svelte does not render it again. */
export function cellsByHost(cluster: Cluster, titles: Titles, known: Cells): Map<string, Cell[]> {
  const cells = new Map<string, Cell[]>();
  for (const [host, rooms] of roomsByHost(cluster)) {
    const [state, others] = [cluster.nodes[host]?.state, hasOtherServingNode(cluster, host)];
    const list = rooms.map((room) => {
      const found = known.get(room);
      const current = healthOnHost(state, others, room);
      if (found?.health === current) return found;
      const label = roomLabel(room.name, titles);
      const whole = publicName(room.name);
      const fullLabel = titles.has(whole) ? `${label} (${whole})` : label;
      const cell = { name: room.name, label, fullLabel, health: current, weight: weight(room), participants: room.participants };
      known.set(room, cell);
      return cell;
    });
    cells.set(host, list);
  }
  return cells;
}

export function cpuShare(member: Member): number {
  return share(member.load?.cpu_millicores, member.capacity?.cpu_millicores);
}

export function egressShare(member: Member): number {
  return share(member.load?.egress_mbps, member.capacity?.egress_mbps);
}

/** Outgoing media, kilobits per second. */
export function egressKbps(member: Member): number {
  return member.load?.egress_kbps || (member.load?.egress_mbps ?? 0) * 1000;
}

/** State of a node as the page names it. */
export type NodeStatus = Member['state'] | 'cordoned' | 'drained' | 'unusable';

export function statusOf(member: Member): NodeStatus {
  if (member.fault?.out_of_service) return 'unusable';
  if (member.state === 'draining' && member.rooms === 0) return 'drained';
  return member.state === 'serving' && !member.ready ? 'cordoned' : member.state;
}

/** Delay above which media and signaling are noticeably slow, milliseconds. */
export const LAG_MS_GOOD = 100;

/** Delay of tasks on a node, milliseconds: the larger one of control plane and media. */
export function lagMs(member: Member): number {
  return Math.max(member.load?.control_lag_ms ?? 0, member.load?.media_lag_ms ?? 0);
}

function share(part: number | undefined, whole: number | undefined): number {
  return part === undefined || !whole ? 0 : Math.min(part / whole, 1);
}

/** Width of a room's cell, 1 to 8: the load of a room grows with the number of its subscriptions. */
export function weight(room: Room): number {
  return Math.max(1, Math.min(8, Math.ceil(Math.sqrt(room.subscriptions + room.participants))));
}
