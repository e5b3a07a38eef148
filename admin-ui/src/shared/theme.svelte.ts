// Light, dark or system theme.
import { MediaQuery } from 'svelte/reactivity';
import { recall, remember } from './store';

export type Theme = 'auto' | 'light' | 'dark';

const systemIsDark = new MediaQuery('(prefers-color-scheme: dark)');
const stored = recall('theme');
let current = $state<Theme>(stored === 'light' || stored === 'dark' ? stored : 'auto');

export const theme = (): Theme => current;

/** Applies the user's choice, and stores it. */
export function applyTheme(next: Theme = current): void {
  remember('theme', next);
  showTheme(next);
}

/** Applies a theme that is not the user's choice, and does not store it. */
export function showTheme(next: Theme): void {
  current = next;
  if (next === 'auto') delete document.documentElement.dataset.theme;
  else document.documentElement.dataset.theme = next;
}

/** Whether the page is dark now, by the user's setting or the system's. */
export const isDark = (): boolean => (current === 'auto' ? systemIsDark.current : current === 'dark');
