// Hides parts of the meeting page, and ignores their keys.
import { hidingStyle, isPartHidden } from './core/parts';

let hidden: ReadonlySet<string> = new Set();
const style = new CSSStyleSheet();

/** Hides these parts, and shows all others. */
export function hideParts(parts: readonly string[]): void {
  hidden = new Set(parts);
  style.replaceSync(hidingStyle(hidden));
  document.adoptedStyleSheets = [style];
}

export const isHidden = (part: string): boolean => isPartHidden(hidden, part);
