// Texts about the balance of the nodes' loads, and about a rebalance. Pure.
import type { Rebalance } from '../api/types';
import { participantCount, roomCount } from './text';

type Move = Rebalance['moves'][number];
type NodeLoad = Rebalance['nodes'][number];

/** Whether the loads are even. If they are not, the extremes, and the reason why rooms do not move by themselves. */
export function describeBalance({ state, waits, nodes }: Rebalance, regionOf: (node: string) => string): string {
  if (state === 'even') return 'Loads are even.';

  const widest = widestGap(nodes, regionOf);
  const extremes = widest ? `: ${widest.map(({ node_id, percent }) => `${percent} % on ${node_id}`).join(', ')}` : '';
  const reason = waits ? ` A rebalance waits: ${waits}.` : '';
  return `Loads are uneven${extremes}.${reason}`;
}

/** The two nodes of one region whose loads differ most, the busier one first. Rooms never leave their region for balance. */
function widestGap(nodes: NodeLoad[], regionOf: (node: string) => string): [NodeLoad, NodeLoad] | undefined {
  const extremes = new Map<string, [NodeLoad, NodeLoad]>();
  for (const node of nodes.toSorted((one, other) => other.percent - one.percent)) {
    const region = regionOf(node.node_id);
    extremes.set(region, [extremes.get(region)?.[0] ?? node, node]);
  }

  const gap = ([highest, lowest]: [NodeLoad, NodeLoad]): number => highest.percent - lowest.percent;
  return [...extremes.values()].sort((one, other) => gap(other) - gap(one))[0];
}

/** Summary of a preview: `2 rooms with 31 participants would move`. */
export function describePreview({ state, moves }: Rebalance): string {
  if (moves.length === 0) return state === 'even' ? 'Loads are even, so no room has to move' : 'Loads are uneven, but no move would help now';

  const participants = moves.reduce((sum, move) => sum + move.participants, 0);
  return `${roomCount(moves.length)} with ${participantCount(participants)} would move`;
}

/** The expected effect of a move on its participants or, once it has ended, its result. */
export function describeMove({ participants, is_noticed, error }: Move, hasEnded: boolean): string {
  if (hasEnded) return error ? `Failed: ${error}` : 'Moved';
  return `${participantCount(participants)}, ${is_noticed ? 'a short interruption' : 'no interruption'}`;
}

export function toneOfMove({ is_noticed, error }: Move, hasEnded: boolean): 'good' | 'warn' | 'bad' {
  if (hasEnded) return error ? 'bad' : 'good';
  return is_noticed ? 'warn' : 'good';
}

/** Summary of a rebalance that has ended: `1 of 2 rooms moved`. */
export function describeResult({ moves }: Rebalance): string {
  if (moves.length === 0) return 'No room moved';

  const moved = moves.filter(({ error }) => !error).length;
  return moved === moves.length ? `${roomCount(moved)} moved` : `${moved} of ${roomCount(moves.length)} moved`;
}
