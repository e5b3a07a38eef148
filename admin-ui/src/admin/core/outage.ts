// A node's latest failure, drain or stop, and the rooms that it affected. Pure.
import type { Occurrence } from './occurrences';

/** A time in which a node did not serve. */
export interface Outage {
  node: string;
  /** `failed`: dead, silent, or restarted without leaving. `stopped`: left on purpose. */
  cause: 'failed' | 'stopped' | 'drained';
  began_ms: number;
  /** The node's return. */
  ended_ms?: number;
  /** The node's last report before it failed. */
  load?: { rooms: number; participants: number };
  /** For each room, the event in which it left the node or was lost. */
  rooms: Occurrence[];
}

/** Longest time between an outage and an event of its rooms, milliseconds. A room is reported as lost after 15 s. */
const FAILOVER_MS = 35_000;
/** The same for a move, which is reported at once. */
const MOVE_MS = 5_000;

/** The latest outage of a node. A suspicion that has passed without an effect on rooms is none. */
export function lastOutage(events: Occurrence[], node: string): Outage | undefined {
  const { outages, harmless } = periods(events, node);
  for (const event of events) {
    if (event.from !== node || !['replaced', 'rescued', 'moved', 'lost'].includes(event.kind)) continue;

    let outage = outageOf(event, outages);
    if (!outage && event.kind !== 'moved') {
      // Other nodes took the room from a host that the page's node has never suspected.
      outage = { node, cause: 'failed', began_ms: event.at_ms, ended_ms: event.at_ms, rooms: [] };
      outages.push(outage);
    }
    if (outage) outage.rooms = [...outage.rooms.filter(({ room }) => room !== event.room), event];
  }

  const notable = outages.filter(outage => outage.rooms.length > 0 || !harmless.has(outage));
  const last = notable.sort((one, other) => one.began_ms - other.began_ms).at(-1);
  return last && { ...last, rooms: last.rooms.map(event => rebuiltAfter(event, events) ?? event) };
}

/** The times between a node's changes of state, and those of them in which it was only suspect. */
function periods(events: Occurrence[], node: string): { outages: Outage[]; harmless: Set<Outage> } {
  const outages: Outage[] = [];
  const harmless = new Set<Outage>();
  let open: Outage | undefined;
  let isDraining = false;
  let isEnded = false;
  for (const event of events) {
    const state = event.kind === 'drain_started' ? 'draining' : event.action;
    if (event.to !== node || (event.kind !== 'member' && event.kind !== 'drain_started')) continue;
    if (state === 'serving' && !open) continue;

    if (!open) {
      open = { node, cause: 'failed', began_ms: event.at_ms, rooms: [] };
      outages.push(open);
      isDraining = false;
      isEnded = false;
    }

    isDraining ||= state === 'draining';
    isEnded ||= state === 'dead' || state === 'left' || state === 'restarted';
    if (state === 'draining') open.cause = 'drained';
    if (state === 'left') open.cause = 'stopped';
    if (state === 'dead' && isDraining) open.began_ms = event.at_ms;
    if (state === 'dead') open.cause = 'failed';
    if (state === 'dead' || state === 'suspect') noteLoad(open, event);

    if (state === 'serving' || state === 'restarted') {
      if (!isDraining && !isEnded) harmless.add(open);
      open.ended_ms = event.at_ms;
      open = undefined;
    }
  }
  return { outages, harmless };
}

function noteLoad(outage: Outage, { rooms, participants }: Occurrence): void {
  if (typeof rooms === 'number' && typeof participants === 'number') outage.load = { rooms, participants };
}

function outageOf(event: Occurrence, outages: Outage[]): Outage | undefined {
  const distance = ({ began_ms, ended_ms = Infinity }: Outage): number => Math.max(began_ms - event.at_ms, event.at_ms - ended_ms, 0);
  const isCause = (outage: Outage): boolean =>
    event.kind === 'moved' ? outage.cause !== 'failed' && distance(outage) <= MOVE_MS : distance(outage) <= FAILOVER_MS;
  return outages.filter(isCause).sort((one, other) => distance(one) - distance(other))[0];
}

/** The return of a lost room, whose directory node has forgotten its former host by then. */
function rebuiltAfter(lost: Occurrence, events: Occurrence[]): Occurrence | undefined {
  if (lost.kind !== 'lost') return undefined;
  const next = events.find(({ room, kind, at_ms }) => room === lost.room && at_ms > lost.at_ms && ['placed', 'replaced', 'rescued'].includes(kind));
  return next?.recovery ? next : undefined;
}

/** Number of rooms in a failed node's last report about which no node has an event. */
export function unaccountedRooms({ cause, load, rooms }: Outage): number {
  return cause === 'failed' && load ? Math.max(0, load.rooms - rooms.length) : 0;
}
