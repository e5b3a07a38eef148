// Sizes of the pictures that a presenter sends.
import type { Rect, Size } from './layout';

/** Shrinks a size to at most this many pixels. */
export function withinPixels({ width, height }: Size, pixels: number): Size {
  const scale = Math.min(1, Math.sqrt(pixels / (width * height)));
  return { width: Math.round(width * scale), height: Math.round(height * scale) };
}

/** The smallest area with the proportions of `picture` that has `view` at its centre. */
export function areaAround(view: Rect, picture: Size): Rect {
  const scale = Math.max(view.width / picture.width, view.height / picture.height);
  const [width, height] = [picture.width * scale, picture.height * scale];
  return { x: view.x - (width - view.width) / 2, y: view.y - (height - view.height) / 2, width, height };
}
