// Separates keys that operate the focused control from text that has missed its field. A button keeps the focus after a click, and
// may receive it in the middle of a sentence; the next space would press it.

/** Longest pause within a text, milliseconds. */
const TYPING_PAUSE_MS = 5000;

export interface InputHistory {
  /** The pointer has placed the focus, so the user may be unaware of it. */
  readonly usedPointer: boolean;
  /** Time of the latest character, milliseconds. */
  readonly typedAt: number;
}

export const NAVIGATING: InputHistory = { usedPointer: false, typedAt: -Infinity };
export const POINTING: InputHistory = { usedPointer: true, typedAt: -Infinity };

export interface Keystroke {
  readonly key: string;
  /** `control` is any other button, link or input. */
  readonly focus: 'editor' | 'select' | 'menu' | 'dialog-control' | 'control' | 'page';
  readonly at: number;
}

const isCharacter = (key: string): boolean => /^(\S\p{M}*|Dead|Process|Backspace)$/u.test(key);

export const isMidText = (history: InputHistory, now: number): boolean => now - history.typedAt < TYPING_PAUSE_MS;

export function afterKey(history: InputHistory, { key, focus, at }: Keystroke): InputHistory {
  if (key === 'Tab' || (focus === 'menu' && key.startsWith('Arrow'))) return NAVIGATING;
  if (key === 'Escape' || (key === 'Enter' && focus === 'editor')) return { ...history, typedAt: -Infinity };
  // Letters search a list that the user has reached with the keyboard.
  if (focus === 'select' && !history.usedPointer) return history;
  return isCharacter(key) ? { ...history, typedAt: at } : history;
}

export function isStray(history: InputHistory, { key, focus, at }: Keystroke): boolean {
  if (focus === 'editor') return false;
  const isText = isMidText(history, at);
  // Arrows turn slides and change radio buttons.
  if (key.startsWith('Arrow')) return isText && focus !== 'menu';
  if (key === '?' && isText) return true;
  if (focus === 'page') return false;
  if (key === 'Enter' && focus === 'dialog-control') return isText;
  const operates = key === ' ' || key === 'Enter' || (focus === 'select' && isCharacter(key));
  return operates && (isText || history.usedPointer);
}
