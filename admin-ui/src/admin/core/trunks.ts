// The nodes of a large room, the trunks between them, and their places in a drawing. Pure.
import type { Part, Trunk } from '../api/types';
import { kbps } from './text';

export interface RoomNode {
  name: string;
  region: string;
  hasRoot: boolean;
  subrooms: number;
  participants: number;
}

interface Point {
  x: number;
  y: number;
}

export type Tone = 'good' | 'warn' | 'bad';

/** Both directions between two nodes. */
export interface Line {
  key: string;
  start: Point;
  end: Point;
  tone: Tone;
  /** Sum of both directions. */
  traffic: string;
  /** State or loss of the worse direction. */
  condition: string;
  /** Center of the label; undefined if the label would cover a node or another label. */
  label: Point | undefined;
}

export interface Drawing {
  width: number;
  height: number;
  nodes: (RoomNode & Point)[];
  lines: Line[];
}

/** Nodes in a drawing; more boxes would overlap. The tables have all nodes. */
export const DRAWN_MAX = 12;
export const BOX = { width: 150, height: 62 };
export const LABEL = { width: 116, height: 36 };
const WIDTH = 960;
const MARGIN = 8;
/** Share of lost packets from which a trunk is marked. */
const LOSS_MARKED = 0.02;
/** Places for a label, as shares of its line, the best first. */
const LABEL_PLACES = [0.5, 0.62, 0.38, 0.72, 0.28, 0.8, 0.2];
const SEVERITY = { good: 0, warn: 1, bad: 2 };

/** Hosts of the parts: that of the root first, then by region and name. */
export function nodesOf(parts: Part[]): RoomNode[] {
  const nodes = new Map<string, RoomNode>();
  for (const { host, region, id, participants } of parts) {
    const node = nodes.get(host) ?? { name: host, region: region ?? '', hasRoot: false, subrooms: 0, participants: 0 };
    if (id === null) node.hasRoot = true;
    else node.subrooms += 1;
    node.participants += participants;
    nodes.set(host, node);
  }
  return [...nodes.values()].sort(
    (a, b) => Number(b.hasRoot) - Number(a.hasRoot) || a.region.localeCompare(b.region) || a.name.localeCompare(b.name),
  );
}

export function trunksBetween(nodes: RoomNode[], trunks: Trunk[]): Trunk[] {
  const names = new Set(nodes.map(({ name }) => name));
  return trunks.filter(({ from, to }) => names.has(from) && names.has(to));
}

export function toneOf({ state, loss }: Trunk): Tone {
  if (state === 'down') return 'bad';
  return state === 'congested' || loss >= LOSS_MARKED ? 'warn' : 'good';
}

export function lossText(loss: number): string {
  return `${(loss * 100).toFixed(1)} %`;
}

/** Places the nodes on an ellipse, the first at the left, with one line for each pair that has a trunk. */
export function draw(all: RoomNode[], trunks: Trunk[]): Drawing {
  const count = Math.min(all.length, DRAWN_MAX);
  const radius = { x: count > 1 ? (WIDTH - BOX.width) / 2 - MARGIN : 0, y: count > 2 ? 60 + 16 * count : 0 };
  const height = 2 * (radius.y + MARGIN) + BOX.height;
  const nodes = all.slice(0, count).map((node, index) => {
    const angle = (2 * Math.PI * index) / count;
    return { ...node, x: Math.round(WIDTH / 2 - radius.x * Math.cos(angle)), y: Math.round(height / 2 - radius.y * Math.sin(angle)) };
  });
  const directions = new Map(trunks.map(trunk => [`${trunk.from} ${trunk.to}`, trunk]));
  const lines = nodes.flatMap((start, index) =>
    nodes.slice(index + 1).flatMap((end): Line[] => {
      const key = `${start.name} ${end.name}`;
      const both = [directions.get(key), directions.get(`${end.name} ${start.name}`)].filter(trunk => trunk !== undefined);
      const [worse] = both.sort((a, b) => SEVERITY[toneOf(b)] - SEVERITY[toneOf(a)] || b.loss - a.loss);
      if (!worse) return [];
      const condition = { up: `${lossText(worse.loss)} loss`, congested: `congested, ${lossText(worse.loss)}`, down: 'down' }[worse.state];
      return [{ key, start, end, tone: toneOf(worse), traffic: kbps(both.reduce((sum, { bps }) => sum + bps, 0)), condition, label: undefined }];
    }),
  );
  placeLabels(nodes, lines);
  return { width: WIDTH, height, nodes, lines };
}

/** Lines with a problem get their labels first. */
function placeLabels(nodes: Point[], lines: Line[]): void {
  const taken = nodes.map(({ x, y }) => ({ x, y, ...BOX }));
  const isFree = ({ x, y }: Point): boolean =>
    taken.every(other => 2 * Math.abs(x - other.x) >= LABEL.width + other.width || 2 * Math.abs(y - other.y) >= LABEL.height + other.height);
  for (const line of [...lines].sort((a, b) => SEVERITY[b.tone] - SEVERITY[a.tone])) {
    const { start, end } = line;
    line.label = LABEL_PLACES.map(share => ({ x: start.x + share * (end.x - start.x), y: start.y + share * (end.y - start.y) })).find(isFree);
    if (line.label) taken.push({ ...line.label, ...LABEL });
  }
}
