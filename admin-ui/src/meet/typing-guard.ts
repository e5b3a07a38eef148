// Discards the rest of a sentence that the user was typing when a move replaced its text field. Those keys would act as shortcuts.
import { isTyping } from './core/shortcuts';

/** If the user is typing, drops the keys that reach no field until the user clicks or moves the focus. Returns whether it does. */
export function interruptTyping(): boolean {
  const field = document.activeElement;
  if (!isTyping(field) && !field?.closest('.whiteboard')) return false;
  const guard = new AbortController();
  const options = { capture: true, signal: guard.signal };
  const drop = (event: KeyboardEvent): void => {
    if (event.target !== document.body || event.key.length > 1 || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener('keydown', drop, options);
  for (const type of ['pointerdown', 'focusin']) addEventListener(type, () => guard.abort(), options);
  return true;
}
