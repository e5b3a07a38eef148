// Start of the admin page.
import '../style/base.css';
import './admin.css';
import { mount } from 'svelte';
import { applyTheme } from '../shared/theme.svelte';
import App from './view/App.svelte';
import { connection } from './connection.svelte';

applyTheme();
const target = document.querySelector('#app');
if (target) mount(App, { target });
void connection.start();
// Access for browser stories.
Object.assign(window, { starlingAdmin: connection });
