// A read-only field with a button that copies its value.
import { h, type Live, setText } from '../../shared/dom';
import { live, t } from '../text';

/** Time for which the button shows that it has copied, milliseconds. */
const COPIED_MS = 2000;

export interface CopyField {
  readonly root: HTMLElement;
  set(value: string): void;
}

/** `name` is unique in the page. A secret is masked, because hosts share their screens. */
export function copyField(name: string, label: Live, isSecret = false): CopyField {
  const id = `field-${name}`;
  const input = h('input', { id, name, type: isSecret ? 'password' : 'text', readonly: true, dir: 'ltr', autocomplete: 'off', onfocus: () => input.select() });
  const text = h('span', { 'aria-live': 'polite' }, live('copy'));
  const button = h('button', { type: 'button', class: 'secondary', 'data-copy': name, 'aria-describedby': `${id}-label`, onclick: () => void copy() }, text);

  async function copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(input.value);
      setText(text, t('copied'));
      setTimeout(() => text.replaceChildren(h('span', {}, live('copy'))), COPIED_MS);
    } catch {
      // Pages without HTTPS have no clipboard, and browsers do not let users copy from a password field.
      input.type = 'text';
      input.focus();
    }
  }

  return {
    root: h('div', { class: 'field' }, h('label', { id: `${id}-label`, for: id }, label), h('div', { class: 'copy-row' }, input, button)),
    set(value) {
      if (input.value === value) return;
      input.value = value;
      if (isSecret) input.type = 'password';
    },
  };
}
