// Texts of the admin page. Pure.
import type { ClusterEvent, DrainPreview } from '../api/types';
import type { Occurrence } from './occurrences';
import type { Route } from './route';
import { publicName } from './subroom';

/** Describes an event in one sentence. */
export function describeEvent(event: Occurrence): string {
  const name = event.room ?? 'a room';
  const whole = event.title ?? publicName(name);
  const isSubroom = publicName(name) !== name;
  const room = isSubroom ? `A subroom of ${whole}` : whole;
  const [from, to] = [event.from ?? '?', event.to ?? '?'];
  switch (event.kind) {
    case 'placed':
      return `${room} placed on ${to}`;
    case 'replaced':
      return `${room} ${continuation(event)} on ${to}, because ${from} is gone`;
    case 'rescued':
      return `${room} ${continuation(event)} on ${to}`;
    case 'lost':
      return `${room} was lost with ${from}`;
    case 'moved':
      return `${room} moved ${event.from ? `from ${from} ` : ''}to ${to}`;
    case 'move_refused':
      return `${room} was not moved from ${from} to ${to}`;
    case 'merged':
      return `${room} was on two nodes and continues on ${to}`;
    case 'refused':
      return `No node accepts ${isSubroom ? `a subroom of ${whole}` : whole}`;
    case 'host_failed':
      return `${to} does not respond`;
    case 'drain_started':
      return `Drain of ${to} started`;
    case 'drain_late':
      return `Drain of ${to} is past its deadline`;
    case 'drained':
      return `${to} is drained`;
    case 'drain_cancelled':
      return `Drain of ${to} was cancelled`;
    case 'member':
      return `${to} ${event.action === 'left' || event.action === 'restarted' ? 'has' : 'is'} ${event.action ?? 'changed'}`;
    case 'ordered':
      return `${event.who ?? 'A user'} requested: ${event.action ?? '?'}${event.room ? ` ${event.room}` : ''}${event.to ? ` → ${event.to}` : ''}`;
    case 'login':
      return event.who ? `${event.who} logged in` : 'A login was refused';
    case 'mismatch':
      return `Counters on ${event.node} do not match`;
    case 'recording':
    case 'stream':
      return `${event.kind === 'stream' ? 'Live stream' : 'Recording'} of ${room} is ${event.action ?? 'changed'} on ${event.node}${event.why ? `: ${event.why}` : ''}`;
    case 'failed':
      return `An error ended a ${event.action ?? 'task'}${event.room ? `: ${event.room}` : ''} on ${to}`;
    default:
      return event.kind;
  }
}

function continuation({ recovery }: Occurrence): string {
  return recovery?.action === 'rebuild' ? 'was rebuilt' : 'continues';
}

/** How the participants came back, from an event of the kind `recovered`. */
export function describeReturns({ returns, took_ms, from }: ClusterEvent): string {
  if (!returns) return '';
  const { kept, resumed, rejoined, missing, waited_ms } = returns;
  const ways = [
    kept > 0 && `${kept} kept their ${plural(kept, 'connection')}`,
    resumed > 0 && `${resumed} resumed`,
    rejoined > 0 && `${rejoined} joined again`,
    missing > 0 && `${missing} did not come back within ${span(waited_ms)}`,
  ].filter(Boolean);
  if (ways.length === 0) return 'Nobody was in the room.';

  const start = from ? 'the failure was detected' : 'the room started there';
  const interruption = typeof took_ms === 'number' ? ` The longest interruption ended ${span(took_ms)} after ${start}.` : '';
  return `${ways.join(', ')}.${interruption}`;
}

/** `80 ms`, `2.4 s`, `30 s`. */
function span(ms: number): string {
  return ms < 1000 ? `${ms} ms` : `${Number((ms / 1000).toFixed(ms < 10_000 ? 1 : 0))} s`;
}

/** The view with details of the event. */
export function routeOfEvent(event: ClusterEvent): Route | undefined {
  if (event.room) return { view: 'room', name: event.room };
  const node = event.to ?? (event.kind === 'mismatch' ? event.node : undefined);
  return node ? { view: 'node', name: node } : undefined;
}

/** Severity of an event, for its color. */
export function tone({ kind, action }: ClusterEvent): 'good' | 'warn' | 'bad' | 'plain' {
  if (kind === 'recording' || kind === 'stream') return action === 'failed' ? 'bad' : 'plain';
  if (kind === 'member') return action === 'dead' ? 'bad' : action === 'suspect' ? 'warn' : 'plain';
  if (['mismatch', 'refused', 'host_failed', 'failed', 'lost'].includes(kind)) return 'bad';
  if (['replaced', 'move_refused', 'merged', 'drain_late'].includes(kind)) return 'warn';
  if (['rescued', 'drained', 'moved'].includes(kind)) return 'good';
  return 'plain';
}

export const KINDS: Record<string, string[]> = {
  All: [],
  Rooms: ['placed', 'replaced', 'rescued', 'moved', 'move_refused', 'merged', 'refused', 'lost'],
  Recordings: ['recording', 'stream'],
  Moves: ['moved', 'move_refused', 'replaced', 'rescued'],
  Nodes: ['member', 'host_failed', 'drain_started', 'drain_late', 'drained', 'drain_cancelled'],
  Operators: ['ordered', 'login'],
  Problems: ['failed', 'lost', 'refused', 'host_failed', 'mismatch', 'merged', 'drain_late', 'move_refused'],
};

export function ago(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`;
  return `${Math.floor(seconds / 86_400)} d ${Math.floor((seconds % 86_400) / 3600)} h`;
}

/** Hours and minutes. */
export function hours(at_ms: number): string {
  return new Date(at_ms).toLocaleTimeString([], { hour: 'numeric', minute: '2-digit', hour12: false });
}

/** The time of day. */
export function clock(at_ms: number): string {
  return new Date(at_ms).toLocaleTimeString([], { hour12: false });
}

/** The time of day, with the date unless it is today. */
export function moment(at_ms: number, now_ms = Date.now()): string {
  const at = new Date(at_ms);
  if (at.toDateString() === new Date(now_ms).toDateString()) return clock(at_ms);
  const year = at.getFullYear() === new Date(now_ms).getFullYear() ? undefined : 'numeric';
  return at.toLocaleString([], { year, day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit', hour12: false });
}

/** The form of a noun that follows this number. */
export const plural = (count: number, noun: string): string => (count === 1 ? noun : `${noun}s`);

export const counted = (count: number, noun: string): string => `${count} ${plural(count, noun)}`;

export function participantCount(count: number): string {
  return counted(count, 'participant');
}

export function roomCount(count: number): string {
  return counted(count, 'room');
}

export function kbps(bps: number): string {
  return bps >= 1_000_000 ? `${(bps / 1_000_000).toFixed(1)} Mbit/s` : `${Math.round(bps / 1000)} kbit/s`;
}

/** `340 kbit/s`, `2.5 Mbit/s`, `100 Mbit/s`, `1.2 Gbit/s`. */
export function traffic(kilobits: number): string {
  if (kilobits > 0 && kilobits < 1000) return `${kilobits} kbit/s`;
  const [value, unit] = kilobits < 1_000_000 ? [kilobits / 1000, 'Mbit/s'] : [kilobits / 1_000_000, 'Gbit/s'];
  return `${value < 10 ? Number(value.toFixed(1)) : Math.round(value)} ${unit}`;
}

/** Delay as text; nodes report 0 below 16 ms. */
export function delayText(ms: number | undefined): string {
  return ms ? `${ms} ms` : 'under 16 ms';
}

/** Summary of a drain plan: `12 rooms → n2: 7, n3: 5, fits`. */
export function describePlan(preview: DrainPreview): string {
  const to = new Map<string, number>();
  for (const room of preview.rooms) if (room.to) to.set(room.to, (to.get(room.to) ?? 0) + 1);
  const count = preview.rooms.length;
  if (count === 0) return 'No rooms to move';
  const hosts = [...to].sort((a, b) => b[1] - a[1]).map(([node, number]) => `${node}: ${number}`);
  const without = preview.rooms.filter((room) => !room.to).length;
  return `${roomCount(count)} → ${hosts.join(', ') || 'no node'}, ${preview.fits ? 'fits' : `${without} without a host`}`;
}
