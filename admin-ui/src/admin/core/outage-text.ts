// Texts about an outage: where the rooms went, what their participants noticed, and the next steps. Pure.
import type { Occurrence } from './occurrences';
import { type Outage, unaccountedRooms } from './outage';
import { counted, describeReturns, moment, participantCount, roomCount } from './text';

/** Time in which a room's new host reports its participants, milliseconds: `RECOVERY_WAIT` of the room core, and a margin. */
const COUNT_MS = 35_000;

export function describeOutage({ cause, began_ms, ended_ms, load }: Outage): string {
  const at = moment(began_ms);
  const start = {
    failed: `The node stopped responding at ${at}, without leaving the cluster.`,
    stopped: `The node was taken out of service at ${at}, and left the cluster on purpose.`,
    drained: `The node began to drain at ${at}.`,
  }[cause];
  const last = cause === 'failed' && load ? ` It last reported ${roomCount(load.rooms)} and ${participantCount(load.participants)}.` : '';
  const end = ended_ms !== undefined && ended_ms > began_ms ? ` It came back at ${moment(ended_ms)}.` : '';
  return start + last + end;
}

/** Where a room went. */
export function describeFate({ kind, to, recovery }: Occurrence): string {
  if (kind === 'lost') return 'Lost: no node reported a replica';
  if (kind === 'moved') return `Moved to ${to}`;
  if (recovery?.action === 'takeover') return `Taken over by ${to}`;
  if (recovery?.action === 'rebuild') return `Rebuilt on ${to} from its clients, without a replica`;
  return `Placed on ${to}`;
}

/** The effect on a room's participants. */
export function describeEffect({ kind, at_ms, participants, recovery }: Occurrence, now_ms: number): string {
  if (kind === 'lost') return participants ? `${participantCount(participants)} had not come back by ${moment(at_ms)}.` : 'Nobody was connected.';
  if (recovery) return describeReturns(recovery);
  return now_ms - at_ms < COUNT_MS ? 'Waiting for the participants to come back…' : 'No living node has a count of the participants.';
}

export function toneOfFate({ kind, recovery }: Occurrence): 'good' | 'warn' | 'bad' | 'plain' {
  const returns = recovery?.returns;
  if (kind === 'lost' || returns?.missing) return 'bad';
  if (!returns) return 'plain';
  return returns.resumed || returns.rejoined ? 'warn' : 'good';
}

/** The rooms that the list lacks; empty if it has all. */
export function describeUnlisted(outage: Outage): string {
  const count = unaccountedRooms(outage);
  if (count > 0) return `No living node has a record of what happened to ${count} of its rooms.`;
  return outage.rooms.length > 0 || outage.load?.rooms === 0 ? '' : 'No living node has a record of a room that left this node.';
}

/** One line for the node's box: `2 rooms went to one, two · 1 lost · 3 participants not back`. Empty without rooms. */
export function summarize(outage: Outage): string {
  const lost = outage.rooms.filter(({ kind }) => kind === 'lost');
  const placed = outage.rooms.filter(({ kind }) => kind !== 'lost');
  const hosts = [...new Set(placed.map(({ to }) => to))].sort();
  const unaccounted = unaccountedRooms(outage);
  const missing = missingParticipants(outage);

  const parts = [
    placed.length > 0 && `${roomCount(placed.length)} went to ${hosts.length > 3 ? counted(hosts.length, 'node') : hosts.join(', ')}`,
    lost.length > 0 && `${roomCount(lost.length)} lost`,
    unaccounted > 0 && `${roomCount(unaccounted)} unaccounted for`,
    missing > 0 && `${participantCount(missing)} not back`,
  ];
  return parts.filter(Boolean).join(' · ');
}

function missingParticipants({ rooms }: Outage): number {
  return rooms.reduce((sum, { participants, recovery }) => sum + (recovery?.returns?.missing ?? participants ?? 0), 0);
}

/** The present state of a node and its cluster. */
export interface Situation {
  livingNodes: number;
  isDrained: boolean;
  /** The node drains because of a fault, and returns by itself. */
  hasFault: boolean;
}

/** Advice from docs/operate.md, docs/failures.md and docs/data.md#storage. Backticks enclose commands. */
export function nextSteps(outage: Outage, situation: Situation): string[] {
  const steps = stepsForNode(outage, situation);
  if (missingParticipants(outage) > 0) {
    steps.push(
      'Participants who are not back have to join again. An SDK reconnects only to the URL that it was given, so give it a load balancer or a name with several addresses.',
    );
  }
  if (outage.ended_ms === undefined && outage.cause !== 'drained' && situation.livingNodes < 3) {
    const risk = situation.livingNodes < 2 ? 'rooms have no standby' : 'all clients of a failed host have to resume';
    steps.push(`Bring the cluster to three nodes or more. With ${counted(situation.livingNodes, 'node')}, ${risk}.`);
  }
  return steps;
}

function stepsForNode({ node, cause, ended_ms }: Outage, { isDrained, hasFault }: Situation): string[] {
  if (ended_ms !== undefined) return cause === 'failed' ? ['Look for the cause with `journalctl -u starling` on its machine.'] : [];

  switch (cause) {
    case 'failed':
      return [
        'Look for the cause with `journalctl -u starling` on its machine. If the process still runs, it is frozen or cut off from the other nodes.',
        'Start the node again with `systemctl restart starling`.',
        'Keep its data directory while `starling status` names objects with too few copies.',
        `If the machine stays away, run \`starling node forget ${node}\`, and remove it from Prometheus’s targets.`,
      ];
    case 'stopped':
      return ['Before you delete the machine, search its log for `keep the data directory`: that line means that some data is only there.'];
    case 'drained':
      if (hasFault) return [];
      return [
        isDrained ? 'The drain is complete, so you can delete the machine.' : 'Keep the machine until the drain is complete.',
        `To use the node again, run \`starling node undrain ${node}\`.`,
      ];
  }
}
