// The entries of a menu, and its place on the screen.
import type { IconName } from '../icons';

export interface MenuItem {
  /** The same in every language. */
  readonly name: string;
  readonly icon: IconName;
  readonly label: string;
  readonly badge?: string | undefined;
  /** Heading of the entries among which the user selects one. */
  readonly group?: string;
  readonly isChecked?: boolean;
  readonly isDangerous?: boolean;
  readonly act: () => void;
}

interface Size {
  readonly width: number;
  readonly height: number;
}

/** Distance from the anchor and from the edges of the window, CSS pixels. */
const MARGIN = 6;

/** The corner of a menu: centred below its anchor, or above it if there is no space below, and always inside the window. */
export function placeMenu(anchor: Size & { readonly x: number; readonly y: number }, menu: Size, window: Size): { x: number; y: number } {
  const inside = (start: number, free: number): number => Math.max(MARGIN, Math.min(start, free - MARGIN));
  const below = anchor.y + anchor.height + MARGIN;
  const y = below + menu.height <= window.height ? below : anchor.y - menu.height - MARGIN;
  return { x: inside(anchor.x + (anchor.width - menu.width) / 2, window.width - menu.width), y: inside(y, window.height - menu.height) };
}
