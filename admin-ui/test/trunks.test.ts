// Large rooms on the admin page: names of subrooms, parts by host, and the drawing of nodes and trunks.
import { describe, expect, it } from 'vitest';
import type { Part, Room, Trunk } from '../src/admin/api/types';
import { EMPTY_CLUSTER, roomsByHost, totals } from '../src/admin/core/cluster';
import { pathOf } from '../src/admin/core/route';
import { publicName } from '../src/admin/core/subroom';
import { labelOfPart } from '../src/admin/core/titles';
import { BOX, draw, DRAWN_MAX, LABEL, nodesOf, trunksBetween } from '../src/admin/core/trunks';

const SUBROOM = 'hall~SR_abcDEF012345';
const part = (host: string, id: string | null, participants = 1): Part => ({
  name: `hall~${id}`,
  id,
  host,
  epoch: 1,
  standby: null,
  region: 'eu',
  participants,
});
const trunk = (from: string, to: string, more: Partial<Trunk> = {}): Trunk => ({
  from,
  to,
  state: 'up',
  round_trip_ms: 1,
  bps: 1_000_000,
  loss: 0,
  repaired: 0,
  unrepaired: 0,
  tracks: 1,
  layers: 1,
  withheld_layers: 0,
  packets: 100,
  ...more,
});
const nodes = (count: number) => nodesOf(Array.from({ length: count }, (_, index) => part(`n${index}`, index ? `SR_${index}` : null)));

describe('subrooms', () => {
  it('have the name and the page of their room', () => {
    expect([publicName(SUBROOM), labelOfPart(SUBROOM, null), pathOf({ view: 'room', name: SUBROOM })]).toEqual([
      'hall',
      'hall, subroom',
      '/admin/rooms/hall',
    ]);
    for (const other of ['hall', '~SR_abcDEF012345', `${SUBROOM}6`]) expect(labelOfPart(other, null)).toBe(other);
  });

  it('count as one room, and appear at their own hosts', () => {
    const room = (name: string, host: string, participants: number): Room => ({
      name,
      host,
      participants,
      epoch: 1,
      standby: null,
      tracks: 0,
      subscriptions: 0,
    });
    const [root, subroom] = [room('hall', 'a', 2), room(SUBROOM, 'b', 5)];
    const cluster = { ...EMPTY_CLUSTER, rooms: { 'hall@a': { ...root, participants: 7, parts: [root, subroom] } } };
    expect(totals(cluster)).toMatchObject({ rooms: 1, participants: 7 });
    expect([...roomsByHost(cluster)]).toEqual([
      ['a', [root]],
      ['b', [subroom]],
    ]);
  });
});

describe('the drawing of a room', () => {
  it('adds up the parts of each node, and begins with the root', () => {
    expect(nodesOf([part('a', 'SR_1', 250), part('b', null, 3), part('a', 'SR_2', 40)])).toMatchObject([
      { name: 'b', hasRoot: true, subrooms: 0, participants: 3 },
      { name: 'a', hasRoot: false, subrooms: 2, participants: 290 },
    ]);
  });

  it('has one line for both directions, with their sum and the worse condition', () => {
    const trunks = [trunk('n0', 'n1'), trunk('n1', 'n0', { loss: 0.031 }), trunk('n2', 'n0', { state: 'down', bps: 0 }), trunk('n0', 'other')];
    expect(trunksBetween(nodes(3), trunks)).toHaveLength(3);
    expect(draw(nodes(3), trunks).lines).toMatchObject([
      { key: 'n0 n1', traffic: '2.0 Mbit/s', condition: '3.1 % loss', tone: 'warn' },
      { key: 'n0 n2', condition: 'down', tone: 'bad' },
    ]);
  });

  it.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 40])('keeps the boxes and labels of %i nodes apart and inside', count => {
    const all = nodes(count);
    const drawing = draw(
      all,
      all.flatMap(from => all.map(to => trunk(from.name, to.name))),
    );
    expect(drawing.nodes).toHaveLength(Math.min(count, DRAWN_MAX));
    const labels = drawing.lines.flatMap(({ label }) => (label ? [{ ...label, ...LABEL }] : []));
    if (count <= 5) expect(labels).toHaveLength((count * (count - 1)) / 2);
    const boxes = [...drawing.nodes.map(({ x, y }) => ({ x, y, ...BOX })), ...labels];
    for (const [index, { x, y, width, height }] of boxes.entries()) {
      expect(Math.min(x - width / 2, y - height / 2, drawing.width - x - width / 2, drawing.height - y - height / 2)).toBeGreaterThanOrEqual(0);
      expect(
        boxes.slice(index + 1).filter(other => 2 * Math.abs(x - other.x) < width + other.width && 2 * Math.abs(y - other.y) < height + other.height),
      ).toEqual([]);
    }
  });
});
