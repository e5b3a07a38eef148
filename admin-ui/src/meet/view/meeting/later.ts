// The parts of the meeting that are loaded when it begins, and not with the first screen. Loading them on demand would fail after the death of
// the page's node.
export { default as BreakoutCard } from '../breakouts/BreakoutCard.svelte';
export { default as BreakoutsPanel } from '../breakouts/BreakoutsPanel.svelte';
export { default as GroupWorkDialog } from '../breakouts/GroupWorkDialog.svelte';
export { default as ChatPanel } from '../chat/ChatPanel.svelte';
export { default as NotesPanel } from '../documents/NotesPanel.svelte';
export { default as Presenter } from '../documents/Presenter.svelte';
export { default as VideoPresenter } from '../documents/VideoPresenter.svelte';
export { default as Whiteboard } from '../documents/Whiteboard.svelte';
export { default as EndDialog } from '../host/EndDialog.svelte';
export { default as EntryPanel } from '../host/EntryPanel.svelte';
export { default as InviteDialog } from '../host/InviteDialog.svelte';
export { default as LocksPanel } from '../host/LocksPanel.svelte';
export { default as PeoplePanel } from '../people/PeoplePanel.svelte';
export { default as RenameDialog } from '../people/RenameDialog.svelte';
export { default as PollsPanel } from '../polls/PollsPanel.svelte';
export { default as QuestionsPanel } from '../questions/QuestionsPanel.svelte';
export { default as Captions } from '../stage/Captions.svelte';
export { default as Statistics } from '../stage/Statistics.svelte';
export { default as StreamDialogs } from '../streams/StreamDialogs.svelte';
export { default as EncryptionDialog } from './EncryptionDialog.svelte';
export { default as Prompts } from './Prompts.svelte';
export { default as Settings } from './Settings.svelte';
export { default as Shortcuts } from './Shortcuts.svelte';
