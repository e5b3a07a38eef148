// Start of the page of a past meeting.
import '../style/base.css';
import '../style/notices.css';
import '../style/watch.css';
import './past.css';
import { mount } from 'svelte';
import { readEntry } from '../meet/entry';
import { startLanguage } from '../meet/text';
import { applyTheme } from '../shared/theme.svelte';
import PastPage from './PastPage.svelte';

applyTheme();
void Promise.all([readEntry(undefined), startLanguage('')]).then(([entry]) =>
  mount(PastPage, { target: document.querySelector('#app') as HTMLElement, props: { entry } }),
);
