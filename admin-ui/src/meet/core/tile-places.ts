// The tiles on the current page of the stage, and their places.
import { grid, gridPageSize, type Rect, type Size, screenPageSize, sharedScreen, speaker, stripPageSize } from './layout';
import { type Person, type Tile, tileId, tilesOf } from './model';
import { arrange, paginate } from './order';
import { largeTile, type StageState, viewOf } from './stage';

/** Height of the page buttons below the tiles, CSS pixels. */
const PAGER_HEIGHT = 44;
/** Narrower tiles have smaller labels, CSS pixels. */
const SMALL_WIDTH = 180;

export interface PlacedTile extends Tile {
  readonly rect: Rect;
  readonly isSmall: boolean;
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

/** `previous` is the order of the last result; `most` is the largest number of tiles on a page of the grid. Viewers have no tiles. */
export function placeTiles(
  state: StageState,
  everybody: readonly Person[],
  previous: readonly string[],
  size: Size,
  most: number,
  hasAudience = false,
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
  const all = tilesOf(order.flatMap(identity => byIdentity.get(identity) ?? []));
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
