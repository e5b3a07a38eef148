// The modal dialogs that are open, the topmost last.
import { SvelteSet } from 'svelte/reactivity';

export const openDialogs = new SvelteSet<HTMLDialogElement>();
