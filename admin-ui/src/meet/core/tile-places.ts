// The tiles on the current page of the stage, and their places.
import { grid, gridPageSize, type Rect, type Size, screenPageSize, sharedScreen, speaker, stripPageSize } from './layout';
import { type Person, type Tile, tileId, tilesOf } from './model';
import { arrange, paginate } from './order';
import { largeTile, type StageState, viewOf } from './stage';

/** Height of the page buttons below the tiles, CSS pixels. */
const PAGER_HEIGHT = 44;
/** Narrower tiles have smaller labels, CSS pixels. */
const SMALL_WIDTH = 180;

/** The short side of the user's floating picture, its distance from the edge, and the room below it for the other's name, CSS pixels. */
const FLOATING = { side: 96, margin: 8, foot: 42 };

/** The user's own camera: a tile like the others, small above the only other person, or left out unless the user is alone. */
export type SelfView = 'tile' | 'floating' | 'hidden';

export interface PlacedTile extends Tile {
  readonly rect: Rect;
  readonly isSmall: boolean;
  readonly isFloating?: boolean;
}

export interface Places {
  /** Identities in the order of their tiles on all pages. */
  readonly order: readonly string[];
  readonly tiles: readonly PlacedTile[];
  readonly page: number;
  readonly pages: number;
  /** The free place beside the user's tile, while nobody else is in the room. */
  readonly vacancy: Rect | undefined;
}

/** Whether a tile shows another participant's screen, slides or encoder. */
export const isSharedContent = ({ kind, person }: Tile): boolean => !person.isLocal && (kind === 'screen' || person.isEncoder === true);

/** A single tile that fills the stage. */
export function placeAlone(tile: Tile, order: readonly string[], size: Size): Places {
  return { order, tiles: [{ ...tile, rect: { x: 0, y: 0, ...size }, isSmall: false }], page: 0, pages: 1, vacancy: undefined };
}

function placeFloating(own: Tile, other: Tile, order: readonly string[], size: Size): Places {
  const { side, margin, foot } = FLOATING;
  const long = Math.round((side * 4) / 3);
  const small = size.height > size.width ? { width: side, height: long } : { width: long, height: side };
  const rect = { x: size.width - small.width - margin, y: size.height - small.height - foot, ...small };
  const alone = placeAlone(other, order, size);
  return { ...alone, tiles: [...alone.tiles, { ...own, rect, isSmall: true, isFloating: true }] };
}

/** `previous` is the order of the last result; `most` is the largest number of tiles on a page of the grid. Viewers have no tiles. */
export function placeTiles(
  state: StageState,
  everybody: readonly Person[],
  previous: readonly string[],
  size: Size,
  most: number,
  hasAudience = false,
  selfView: SelfView = 'tile',
): Places {
  const people = everybody.filter(person => !person.isViewer);
  const screens = people.filter(person => person.screenOn).length;
  const isAlone = !hasAudience && everybody.length === 1 && people.length === 1 && screens === 0;
  const hasLarge = viewOf(state) === 'speaker' && !isAlone;
  const isScreen = largeTile(state)?.startsWith('screen:') ?? false;
  const aspect = people.find(({ identity }) => largeTile(state) === tileId('screen', identity))?.screen?.aspect;
  const pageSize = (area: Size): number => (hasLarge ? (isScreen ? screenPageSize(area, aspect) : stripPageSize(area)) : gridPageSize(area, most));
  const order = arrange(previous, people, hasLarge ? pageSize(size) + 1 : Math.max(1, pageSize(size) - screens));
  const byIdentity = new Map(people.map(person => [person.identity, person]));
  const tilesInOrder = tilesOf(order.flatMap(identity => byIdentity.get(identity) ?? []));
  const own = tilesInOrder.find(({ kind, person }) => kind === 'camera' && person.isLocal);
  const [other, ...more] = tilesInOrder.filter(tile => tile !== own);
  if (selfView === 'floating' && own && other?.kind === 'camera' && more.length === 0 && state.pinned !== own.id) {
    return placeFloating(own, other, order, size);
  }

  const all = selfView === 'hidden' && other ? [other, ...more] : tilesInOrder;
  const large = hasLarge ? (all.find(({ id }) => id === largeTile(state)) ?? all[0]) : undefined;
  const rest = all.filter(tile => tile !== large);
  const area = rest.length > pageSize(size) ? { width: size.width, height: Math.max(0, size.height - PAGER_HEIGHT) } : size;
  const { items, index, pages } = paginate(rest, pageSize(area), state.page);
  const beside = large && (isScreen ? sharedScreen(items.length, area, aspect) : speaker(items.length, area));
  const rects = beside ? [beside.main, ...beside.strip] : grid(items.length + Number(isAlone), area);
  const tiles = (large ? [large, ...items] : items).flatMap((tile, at) => {
    const rect = rects[at];
    return rect ? { ...tile, rect, isSmall: (large !== undefined && at > 0) || rect.width < SMALL_WIDTH } : [];
  });
  return { order, tiles, page: index, pages, vacancy: isAlone ? rects[1] : undefined };
}
