// Zooming and panning of a picture that is centred in its tile. Points are CSS pixels from the tile's centre.
import type { Size } from './layout';

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** The scale of the picture, and the place of its centre. */
export interface Zoom extends Point {
  readonly scale: number;
}

export const CENTRE: Point = { x: 0, y: 0 };
export const FITTED: Zoom = { scale: 1, ...CENTRE };
/** At this scale, an upright phone shows a Full HD screen slightly above its original size. */
export const SCALE_MAX = 6;

/** Scales by `factor`, and moves the part of the picture at `from` to `to`. */
export function zoomed(zoom: Zoom, factor: number, from = CENTRE, to = from): Zoom {
  const scale = Math.min(SCALE_MAX, Math.max(1, zoom.scale * factor));
  const grown = scale / zoom.scale;
  return { scale, x: to.x + (zoom.x - from.x) * grown, y: to.y + (zoom.y - from.y) * grown };
}

/** Follows a pointer that moves, while a second one may rest at `other`. */
export function dragged(zoom: Zoom, from: Point, to: Point, other: Point | undefined): Zoom {
  if (!other) return zoomed(zoom, 1, from, to);
  const distance = ({ x, y }: Point): number => Math.max(1, Math.hypot(x - other.x, y - other.y));
  const middle = ({ x, y }: Point): Point => ({ x: (x + other.x) / 2, y: (y + other.y) / 2 });
  return zoomed(zoom, distance(to) / distance(from), middle(from), middle(to));
}

/** Stops panning at the picture's edges; `aspect` is its width divided by its height. */
export function confined({ scale, x, y }: Zoom, tile: Size, aspect: number): Zoom {
  const width = Math.min(tile.width, tile.height * aspect) * scale;
  const within = (offset: number, excess: number): number => (excess > 0 ? Math.min(excess / 2, Math.max(-excess / 2, offset)) : 0);
  return { scale, x: within(x, width - tile.width), y: within(y, width / aspect - tile.height) };
}
