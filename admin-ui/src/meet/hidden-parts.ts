// Hides parts of the meeting page, and ignores their keys.
import { SvelteSet } from 'svelte/reactivity';
import { hidingStyle, isPartHidden } from './core/parts';

const hidden = new SvelteSet<string>();
const style = new CSSStyleSheet();

/** Hides these parts, and shows all others. */
export function hideParts(parts: readonly string[]): void {
  hidden.clear();
  for (const part of parts) hidden.add(part);
  style.replaceSync(hidingStyle(hidden));
  document.adoptedStyleSheets = [style];
}

export const isHidden = (part: string): boolean => isPartHidden(hidden, part);
