// Text that has missed its field.
import { describe, expect, it } from 'vitest';
import { afterKey, type InputHistory, isStray, type Keystroke, NAVIGATING, POINTING } from '../src/meet/core/stray-keys';

const stroke = (key: string, focus: Keystroke['focus'] = 'control', at = 0): Keystroke => ({ key, focus, at });
const presses = (history: InputHistory, at = 0): boolean[] => [' ', 'Enter'].map(key => !isStray(history, stroke(key, 'control', at)));

describe('a focused button', () => {
  it('is pressed by keys after Tab, but not after a click', () => {
    expect(presses(POINTING)).toEqual([false, false]);
    expect(presses(afterKey(POINTING, stroke('Escape')))).toEqual([false, false]);
    expect(presses(afterKey(POINTING, stroke('Tab')))).toEqual([true, true]);
  });
  it.each(['a', 'ب', 'ि', 'Process', 'Backspace'])('ignores keys for a while after %s', key => {
    const typed = afterKey(NAVIGATING, stroke(key, 'editor'));
    expect(presses(typed, 2000)).toEqual([false, false]);
    expect(presses(typed, 6000)).toEqual([true, true]);
  });
  it('takes Enter in a dialog, and in a menu after an arrow', () => {
    expect(isStray(POINTING, stroke('Enter', 'dialog-control'))).toBe(false);
    expect(isStray(afterKey(POINTING, stroke('ArrowDown', 'menu')), stroke('Enter', 'menu'))).toBe(false);
  });
});

describe('text', () => {
  it('searches a list only if the keyboard has reached it', () => {
    expect(isStray(POINTING, stroke('a', 'select'))).toBe(true);
    expect(isStray(afterKey(NAVIGATING, stroke('a', 'select')), stroke('b', 'select'))).toBe(false);
  });
  it('turns no slide with its arrows, and is never stray in a field', () => {
    const typed = afterKey(POINTING, stroke('a', 'page'));
    expect([typed, POINTING].map(history => isStray(history, stroke('ArrowLeft', 'page')))).toEqual([true, false]);
    expect(isStray(typed, stroke(' ', 'editor'))).toBe(false);
  });
});
