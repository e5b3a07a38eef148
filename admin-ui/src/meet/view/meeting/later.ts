// The parts of the meeting that are loaded when it begins, and not with the first screen. Loading them on demand would fail after the death of
// the page's node.
export { default as BreakoutsPanel } from '../breakouts/BreakoutsPanel.svelte';
export { default as GroupWorkDialog } from '../breakouts/GroupWorkDialog.svelte';
export { default as PollsPanel } from '../polls/PollsPanel.svelte';
export { default as QuestionsPanel } from '../questions/QuestionsPanel.svelte';
export { default as StreamDialogs } from '../streams/StreamDialogs.svelte';
