// The fields of a new live stream: destination, server, key and layout.
import { h } from '../../shared/dom';
import { recall, remember } from '../../shared/store';
import { type Destination, DESTINATIONS, streamUrl } from '../core/streams';
import { LAYOUTS, type RecordingLayout } from '../recording';
import { live } from '../text';
import { LAYOUT_NAMES } from './record-dialog';

export interface GoLiveForm {
  readonly root: HTMLFormElement;
  focus(): void;
  clearKey(): void;
}

/** `start` gets no URL for the watch page. Neither the key nor the server's URL, which may contain it, is stored. */
export function goLiveForm(id: string, start: (url: string | undefined, layout: RecordingLayout) => void): GoLiveForm {
  const names = { youtube: 'YouTube', twitch: 'Twitch', facebook: 'Facebook', custom: live('otherServer'), watch: live('watchPage') };
  const destination = h('select', { name: 'destination', onchange: () => draw() }, ...DESTINATIONS.map((value) => h('option', { value, selected: value === recall('stream.destination') }, names[value])));
  const server = h('input', { name: 'server', dir: 'ltr', inputmode: 'url', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', placeholder: 'rtmps://example.org/live' });
  // `one-time-code` keeps password managers from filling in or offering to save the field.
  const key = h('input', { name: 'key', type: 'password', dir: 'ltr', autocomplete: 'one-time-code' });
  const layouts = LAYOUTS.filter((value) => value !== 'audio-only');
  const layout = h('select', { name: 'stream-layout' }, ...layouts.map((value) => h('option', { value, selected: value === recall('stream.layout') }, live(LAYOUT_NAMES[value]))));
  const field = (label: 'destination' | 'serverUrl' | 'streamKey' | 'layout', input: HTMLElement): HTMLElement => h('label', { class: 'field' }, h('span', {}, live(label)), input);
  const [serverField, keyField] = [field('serverUrl', server), field('streamKey', key)];
  const root = h('form', { id }, field('destination', destination), serverField, keyField, field('layout', layout), h('p', { class: 'note' }, live('liveIsShown')));

  function draw(): void {
    serverField.hidden = destination.value !== 'custom';
    keyField.hidden = destination.value === 'watch';
    server.required = !serverField.hidden;
    key.required = serverField.hidden && !keyField.hidden;
    // One platform's key must not reach another one.
    key.value = '';
  }

  root.addEventListener('submit', (event) => {
    event.preventDefault();
    const chosen = destination.value as Destination;
    remember('stream.destination', chosen);
    remember('stream.layout', layout.value);
    start(chosen === 'watch' ? undefined : streamUrl(chosen, server.value, key.value), layout.value as RecordingLayout);
  });
  draw();
  return { root, focus: () => destination.focus(), clearKey: () => void (key.value = '') };
}
