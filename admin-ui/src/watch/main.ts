// Start of the player of a recording.
import '../style/base.css';
import '../style/watch.css';
import { mount } from 'svelte';
import { readEntry } from '../meet/entry';
import { startLanguage } from '../meet/text';
import { applyTheme } from '../shared/theme.svelte';
import RecordingPage from './RecordingPage.svelte';

applyTheme();
// For the operator's name, logo and colour.
void readEntry(undefined);
void startLanguage('').then(() => mount(RecordingPage, { target: document.querySelector('#app') as HTMLElement }));
