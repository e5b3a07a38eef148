// Keeps stray typing from operating controls, on every screen of the page.
import { isTyping } from './core/shortcuts';
import { afterKey, isMidText, isStray, type Keystroke, NAVIGATING, POINTING } from './core/stray-keys';

let history = NAVIGATING;
let isSpaceBlocked = false;

function focusOf({ target }: KeyboardEvent): Keystroke['focus'] {
  if (!(target instanceof HTMLElement)) return 'page';
  if (target.closest('select')) return 'select';
  if (isTyping(target) || target.closest('.excalidraw, input[type^=date], input[type=time]')) return 'editor';
  if (target.closest('.menu')) return 'menu';
  if (!target.matches('button, a, input, summary')) return 'page';
  return target.closest('dialog') ? 'dialog-control' : 'control';
}

export const keyGuard = {
  keydown(event: KeyboardEvent): void {
    // Autofill sends events without a key.
    if (!event.key || event.ctrlKey || event.metaKey || event.altKey) return;
    const stroke = { key: event.key, focus: focusOf(event), at: event.timeStamp };
    if (isStray(history, stroke)) event.preventDefault();
    if (event.key === ' ') isSpaceBlocked = event.defaultPrevented;
    history = afterKey(history, stroke);
  },
  /** Firefox presses a control when the space bar is released. */
  keyup(event: KeyboardEvent): void {
    if (event.key === ' ' && isSpaceBlocked) event.preventDefault();
  },
  pointed(): void {
    history = POINTING;
  },
  /** A shortcut has moved the focus. */
  navigated(): void {
    history = NAVIGATING;
  },
  /** Whether a space neither belongs to a text nor operates a control. */
  isSpaceFree(event: KeyboardEvent): boolean {
    const focus = focusOf(event);
    return !isMidText(history, event.timeStamp) && (focus === 'page' || (focus === 'control' && history.usedPointer));
  },
};
