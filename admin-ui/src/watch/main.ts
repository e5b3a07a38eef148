// Start of the player of a recording.
import '../style/base.css';
import '../style/watch.css';
import { mount } from 'svelte';
import { startLanguage } from '../meet/text';
import { applyTheme } from '../shared/theme.svelte';
import RecordingPage from './RecordingPage.svelte';

applyTheme();
void startLanguage('').then(() => mount(RecordingPage, { target: document.querySelector('#app') as HTMLElement }));
