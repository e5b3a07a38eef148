// Keyboard shortcuts. Letters need modifiers, as in Google Meet, so that text which misses its field does nothing.

export type Action = 'mic' | 'camera' | 'screen' | 'hand' | 'react' | 'captions' | 'chat' | 'people' | 'activities' | 'view' | 'picture' | 'statistics' | 'talk' | 'help' | 'close';

export interface Key {
  readonly key: string;
  readonly ctrlKey: boolean;
  readonly metaKey: boolean;
  readonly altKey: boolean;
  readonly shiftKey: boolean;
  readonly code: string;
}

/** The shortcuts in the order of their list; `does` is the key of a text. */
export const SHORTCUTS = [
  { key: ' ', action: 'talk', does: 'holdToTalk' },
  { key: 'd', action: 'mic', does: 'microphone' },
  { key: 'e', action: 'camera', does: 'camera' },
  { key: 's', action: 'screen', does: 'shareScreen' },
  { key: 'h', action: 'hand', does: 'raiseHand' },
  { key: 'r', action: 'react', does: 'react' },
  { key: 'k', action: 'captions', does: 'captions' },
  { key: 'c', action: 'chat', does: 'chat' },
  { key: 'p', action: 'people', does: 'peopleTitle' },
  { key: 'a', action: 'activities', does: 'activities' },
  { key: 'g', action: 'view', does: 'gridOrSpeaker' },
  { key: 'i', action: 'picture', does: 'pictureInPicture' },
  { key: 'n', action: 'statistics', does: 'statistics' },
  { key: '?', action: 'help', does: 'shortcuts' },
] as const satisfies readonly { key: string; action: Action; does: string }[];

/** The keys of an action in the notation of `aria-keyshortcuts`. */
export function keysOf(action: string, isApple: boolean): string | undefined {
  const key = SHORTCUTS.find((shortcut) => shortcut.action === action)?.key.toUpperCase();
  if (!key || action === 'talk' || action === 'help') return key;
  if (action === 'mic' || action === 'camera') return `${isApple ? 'Meta' : 'Control'}+${key}`;
  return `Control+${isApple ? 'Meta' : 'Alt'}+${key}`;
}

export function actionOf({ key, code, ctrlKey, altKey, metaKey, shiftKey }: Key, isInField: boolean, isApple: boolean): Action | undefined {
  const modifiers = [ctrlKey && 'Control', altKey && 'Alt', metaKey && 'Meta'].filter(Boolean);
  if (modifiers.length === 0 && key === 'Escape') return 'close';
  if (modifiers.length === 0 ? isInField : shiftKey) return undefined;
  // Layouts of other scripts go by the key's position. Latin ones cannot: Windows reports AltGr+S, the Polish ś, as Ctrl+Alt+S.
  const letter = /^[^\p{Script=Latin}\p{Script=Common}]/u.test(key) ? code.replace('Key', '') : key.toUpperCase();
  return SHORTCUTS.find(({ action }) => keysOf(action, isApple) === [...modifiers, letter].join('+'))?.action;
}

const TEXT_INPUTS = new Set(['text', 'search', 'url', 'email', 'password', 'tel', 'number']);

export function isTyping(element: { tagName: string; type?: string; isContentEditable?: boolean } | null): boolean {
  if (!element) return false;
  const tag = element.tagName.toLowerCase();
  if (element.isContentEditable || tag === 'textarea' || tag === 'select') return true;
  return tag === 'input' && TEXT_INPUTS.has(element.type ?? 'text');
}
