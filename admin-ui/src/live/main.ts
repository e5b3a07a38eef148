// Start of the watch page of a live stream.
import '../style/base.css';
import './live.css';
import { mount } from 'svelte';
import { readEntry } from '../meet/entry';
import { startLanguage } from '../meet/text';
import { applyTheme } from '../shared/theme.svelte';
import WatchPage from './WatchPage.svelte';

applyTheme();
// For the operator's name, logo and colour.
void readEntry(undefined);
void startLanguage('').then(() => mount(WatchPage, { target: document.querySelector('#app') as HTMLElement }));
