// The events of all nodes, with one entry for each thing that happened. Pure.
import type { ClusterEvent } from '../api/types';

/** An event, with the reports of other nodes folded into it. */
export interface Occurrence extends ClusterEvent {
  /** Of a room's change of host: the new host's count of the participants. */
  recovery?: ClusterEvent;
}

/** Longest time between the reports of two nodes about one event, milliseconds. */
const SAME_EVENT_MS = 5_000;
/** Longest time between a placement and the room's start by another node's clock, milliseconds. Clocks differ by 30 s at most. */
const SAME_PLACEMENT_MS = 35_000;
/** Kinds that several nodes can report about one event. Two logins, for example, are always two events. */
const SHARED_KINDS = ['member', 'host_failed', 'replaced', 'merged', 'lost'];
const PLACEMENT_KINDS = ['placed', 'replaced', 'rescued', 'moved'];

/** Folds events, which are sorted by time, into occurrences. */
export function occurrences(events: ClusterEvent[]): Occurrence[] {
  const placements = foldRescues(events);
  const distinct = foldUnchangedStates(foldReporters(placements));
  return foldRecoveries(foldDrainStarts(distinct));
}

/** A directory node reports the failover of a room twice: as a placement, and as a rescue. */
function foldRescues(events: ClusterEvent[]): Occurrence[] {
  const folded: Occurrence[] = [];
  const placements = new Map<string, Occurrence>();
  for (const event of events) {
    const key = JSON.stringify([event.node, event.room, event.to]);
    const placement = event.kind === 'rescued' ? placements.get(key) : undefined;
    if (placement && event.at_ms - placement.at_ms <= SAME_EVENT_MS) {
      placement.from ??= event.from ?? null;
      placement.kind = placement.from ? 'replaced' : 'rescued';
      placements.delete(key);
      continue;
    }

    const copy = { ...event };
    if (event.kind === 'placed' || event.kind === 'replaced') placements.set(key, copy);
    folded.push(copy);
  }
  return folded;
}

/** A node that has not seen a member's former process reports its restart as `serving`. */
const stateOf = ({ action }: ClusterEvent): ClusterEvent['action'] => (action === 'restarted' ? 'serving' : action);

/** Equal reports of different nodes at about the same time are one event. Those of one node never are. */
function foldReporters(events: Occurrence[]): Occurrence[] {
  const groups = new Map<string, { first: Occurrence; reporters: Set<string> }[]>();
  return events.filter(event => {
    if (!SHARED_KINDS.includes(event.kind)) return true;

    const key = JSON.stringify([event.kind, event.room, event.from, event.to, stateOf(event)]);
    const recent = (groups.get(key) ?? []).filter(({ first }) => event.at_ms - first.at_ms <= SAME_EVENT_MS);
    const same = recent.find(({ reporters }) => !reporters.has(event.node));
    groups.set(key, same ? recent : [...recent, { first: event, reporters: new Set([event.node]) }]);
    same?.reporters.add(event.node);
    if (same && event.action === 'restarted') same.first.action = 'restarted';
    return !same;
  });
}

/** A node that starts reports the state of every member, and a slow one reports a change late. Neither is a new event. */
function foldUnchangedStates(events: Occurrence[]): Occurrence[] {
  const states = new Map<ClusterEvent['to'], ClusterEvent['action']>();
  return events.filter(event => {
    if (event.kind !== 'member') return true;

    const before = states.get(event.to);
    const isOutdated = (before === 'dead' || before === 'left') && event.action === 'suspect';
    if (event.action === before || isOutdated) return false;
    states.set(event.to, stateOf(event));
    return true;
  });
}

/** A node reports the start of its drain, and the others report its new state. */
function foldDrainStarts(events: Occurrence[]): Occurrence[] {
  const starts = events.filter(({ kind }) => kind === 'drain_started');
  const isStart = (event: Occurrence): boolean => starts.some(({ to, at_ms }) => to === event.to && Math.abs(at_ms - event.at_ms) <= SAME_EVENT_MS);
  return events.filter(event => !(event.kind === 'member' && event.action === 'draining' && isStart(event)));
}

/** Adds each count of participants to its placement. A count whose placement is in no journal any more stands for it. */
function foldRecoveries(events: Occurrence[]): Occurrence[] {
  const placements = new Map<ClusterEvent['room'], Occurrence[]>();
  for (const event of events.filter(({ kind }) => PLACEMENT_KINDS.includes(kind))) {
    placements.set(event.room, [...(placements.get(event.room) ?? []), event]);
  }

  const folded = events.flatMap((event): Occurrence[] => {
    if (event.kind !== 'recovered') return [event];

    const started_ms = event.at_ms - (event.returns?.waited_ms ?? 0);
    const placement = placementOf(event, started_ms, placements.get(event.room) ?? []) ?? { ...event, at_ms: started_ms, why: null, took_ms: null };
    placement.recovery = event;
    placement.from ??= event.from ?? null;
    if (event.action === 'move') placement.kind = 'moved';
    else placement.kind = placement.from ? 'replaced' : 'rescued';
    return placements.get(event.room)?.includes(placement) ? [] : [placement];
  });
  return folded.sort((one, other) => one.at_ms - other.at_ms);
}

function placementOf(recovery: ClusterEvent, started_ms: number, placements: Occurrence[]): Occurrence | undefined {
  const distance = ({ at_ms }: Occurrence): number => Math.abs(at_ms - started_ms);
  const isSameCause = ({ kind }: Occurrence): boolean => (kind === 'moved') === (recovery.action === 'move');
  const candidates = placements.filter(each => each.to === recovery.to && !each.recovery && isSameCause(each) && distance(each) <= SAME_PLACEMENT_MS);
  candidates.sort((one, other) => distance(one) - distance(other));
  return candidates.find(({ epoch }) => epoch === recovery.epoch) ?? candidates[0];
}
