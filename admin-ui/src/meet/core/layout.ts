// The layout of the tiles in CSS pixels. It depends only on their number and the stage, so a video that loads late moves no tile.

export interface Size {
  readonly width: number;
  readonly height: number;
}

export interface Rect extends Size {
  readonly x: number;
  readonly y: number;
}

/** Space between tiles, CSS pixels. */
export const GAP = 8;
/** Stages narrower than this get the phone layout, CSS pixels. */
export const PHONE_WIDTH = 600;
/** Stages lower than this have the number of tiles of a phone, which is in landscape, CSS pixels. */
const PHONE_HEIGHT = 340;
/** Tiles per page that the user can select. */
export const PAGE_SIZES = [9, 16, 25, 49] as const;
/** Tiles per page where nothing is selected: many laptops cannot decode more. */
export const DESKTOP_PAGE = 16;
/** A phone shows no more at a readable size. */
export const PHONE_PAGE = 6;
/** Names are not readable on narrower tiles, CSS pixels. */
const TILE_WIDTH_MIN = 110;

/** Limits of a tile's aspect ratio: wider than 16:9 shows no more of a camera, narrower crops faces. */
const WIDEST = 16 / 9;
const NARROWEST_LANDSCAPE = 4 / 3;
const NARROWEST_PORTRAIT = 3 / 4;
/** Small tiles beside the large one, at most. */
const MAX_STRIP = 8;

export const isPhone = (stage: Size): boolean => stage.width < PHONE_WIDTH;

/** Tiles on a page of the grid: at most `most`, and as many as are readable. */
export function gridPageSize(stage: Size, most = DESKTOP_PAGE): number {
  if (isPhone(stage) || stage.height < PHONE_HEIGHT) return PHONE_PAGE;
  const sizes = [...PAGE_SIZES].reverse().filter((size) => size <= most);
  return sizes.find((size) => (grid(size, stage)[0]?.width ?? 0) >= TILE_WIDTH_MIN) ?? PAGE_SIZES[0];
}

function fit(cell: Size, narrowest: number, widest: number): Size {
  const aspect = Math.min(widest, Math.max(narrowest, cell.width / cell.height));
  const width = Math.min(cell.width, cell.height * aspect);
  return { width, height: width / aspect };
}

/** The grid with the largest tiles; the last row is centred. Empty when the stage has no area. */
export function grid(count: number, stage: Size): Rect[] {
  if (count <= 0 || stage.width <= 0 || stage.height <= 0) return [];
  const narrowest = stage.width < stage.height ? NARROWEST_PORTRAIT : NARROWEST_LANDSCAPE;
  let best = { columns: 1, rows: count, tile: { width: 0, height: 0 } };
  for (let columns = 1; columns <= count; columns += 1) {
    const rows = Math.ceil(count / columns);
    const cell = {
      width: (stage.width - GAP * (columns - 1)) / columns,
      height: (stage.height - GAP * (rows - 1)) / rows,
    };
    if (cell.width <= 0 || cell.height <= 0) continue;
    const tile = fit(cell, narrowest, WIDEST);
    if (tile.width * tile.height > best.tile.width * best.tile.height) best = { columns, rows, tile };
  }
  const { columns, rows, tile } = best;
  const top = (stage.height - rows * tile.height - GAP * (rows - 1)) / 2;
  return Array.from({ length: count }, (_, index) => {
    const row = Math.floor(index / columns);
    const inRow = row === rows - 1 ? count - row * columns : columns;
    const left = (stage.width - inRow * tile.width - GAP * (inRow - 1)) / 2;
    return {
      x: left + (index % columns) * (tile.width + GAP),
      y: top + row * (tile.height + GAP),
      width: tile.width,
      height: tile.height,
    };
  });
}

interface Strip {
  readonly beside: boolean;
  readonly tile: Size;
  readonly capacity: number;
}

function stripOf(stage: Size): Strip {
  const beside = stage.width > stage.height && !isPhone(stage);
  if (beside) {
    const width = Math.min(240, Math.max(140, stage.width * 0.19));
    const height = width / WIDEST;
    return { beside, tile: { width, height }, capacity: clampStrip((stage.height + GAP) / (height + GAP)) };
  }
  const width = isPhone(stage) ? Math.min(stage.width, 360) / 3 - GAP : 180;
  const height = width / (isPhone(stage) ? NARROWEST_LANDSCAPE : WIDEST);
  return { beside, tile: { width, height }, capacity: clampStrip((stage.width + GAP) / (width + GAP)) };
}

const clampStrip = (fits: number): number => Math.min(MAX_STRIP, Math.max(1, Math.floor(fits)));

/** Number of small tiles that fit next to the large one. */
export function stripPageSize(stage: Size): number {
  return stripOf(stage).capacity;
}

export interface Speaker {
  readonly main: Rect;
  readonly strip: Rect[];
}

/** One large tile and `count` small ones beside it (landscape) or below it (portrait, phone). */
export function speaker(count: number, stage: Size): Speaker {
  if (count <= 0) return { main: { x: 0, y: 0, width: stage.width, height: stage.height }, strip: [] };
  const { beside, tile, capacity } = stripOf(stage);
  const shown = Math.min(count, capacity);
  const length = shown * (beside ? tile.height : tile.width) + GAP * (shown - 1);
  const start = ((beside ? stage.height : stage.width) - length) / 2;
  const main = beside
    ? { x: 0, y: 0, width: Math.max(0, stage.width - tile.width - GAP), height: stage.height }
    : { x: 0, y: 0, width: stage.width, height: Math.max(0, stage.height - tile.height - GAP) };
  const strip = Array.from({ length: shown }, (_, index) =>
    beside
      ? { x: main.width + GAP, y: start + index * (tile.height + GAP), ...tile }
      : { x: start + index * (tile.width + GAP), y: main.height + GAP, ...tile },
  );
  return { main, strip };
}

const isUprightPhone = (stage: Size): boolean => isPhone(stage) && stage.height > stage.width;

/** Largest part of an upright phone's stage that a shared screen takes. */
const SCREEN_SHARE_MAX = 0.75;

/** Number of small tiles next to a shared screen; `aspect` is its width divided by its height. */
export function screenPageSize(stage: Size, aspect = WIDEST): number {
  if (!isUprightPhone(stage)) return stripPageSize(stage);
  return aspect < 1.2 ? 2 : PHONE_PAGE;
}

/** Like `speaker`, but an upright phone shows a screen as high as it needs, and the people in a grid below it. */
export function sharedScreen(count: number, stage: Size, aspect = WIDEST): Speaker {
  if (count <= 0 || !isUprightPhone(stage)) return speaker(count, stage);
  const main = { x: 0, y: 0, width: stage.width, height: Math.min(stage.width / Math.min(aspect, WIDEST), stage.height * SCREEN_SHARE_MAX) };
  const top = main.height + GAP;
  const people = grid(count, { width: stage.width, height: stage.height - top });
  return { main, strip: people.map((rect) => ({ ...rect, y: rect.y + top })) };
}
