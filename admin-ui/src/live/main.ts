// The watch page of a live stream, at /w/ID/LINK or /w/ID.
import '../style/base.css';
import './live.css';
import { basePath } from '../shared/base-path';
import { h } from '../shared/dom';
import { applyTheme } from '../shared/theme';
import { language, startLanguage } from '../meet/text';
import { canPlay, play } from './player';
import { TEXTS } from './text';

type State = 'waiting' | 'live' | 'interrupted' | 'ended' | 'gone' | 'unsupported';

const RETRY_MS = 1000;
const [id, link] = location.pathname.slice(basePath.length).split('/').slice(2);
const playlist = `${basePath}/hls/${id}/${link ? `${link}/` : ''}index.m3u8`;

/** The state that the playlist shows; `undefined` if it is not there yet. */
async function probe(): Promise<State | undefined> {
  const response = await fetch(playlist, { cache: 'no-store' }).catch(() => undefined);
  if (response?.status === 401 || response?.status === 404) return 'gone';
  if (response?.status === 410) return 'ended';
  const text = response?.ok ? await response.text().catch(() => undefined) : undefined;
  if (text === undefined) return undefined;
  return text.includes('#EXT-X-ENDLIST') ? 'ended' : 'live';
}

/** The name of the room, which only viewers with a link get. */
async function roomName(): Promise<string | undefined> {
  const response = link ? await fetch(`${basePath}/recordings/${id}/status?link=${link}`) : undefined;
  return response?.ok ? ((await response.json()) as { room: string }).room : undefined;
}

async function watch(): Promise<void> {
  const texts = TEXTS[language()];
  const title = h('h1', { dir: 'auto' }, texts.title);
  const status = h('p', { role: 'status' });
  const video = h('video', { controls: true, playsinline: true, 'aria-label': texts.title });
  const unmute = h('button', { class: 'secondary', type: 'button', hidden: true }, texts.unmute);
  const main = h('main', { class: 'broadcast' }, h('header', {}, title, unmute), h('div', { class: 'screen' }, video, status));
  const show = (state: State) => {
    main.dataset['stream'] = state;
    status.textContent = texts[state];
  };
  const name = (text: string) => {
    title.textContent = text;
    document.title = `${text} · Starling`;
  };
  unmute.addEventListener('click', () => {
    video.muted = false;
  });
  video.addEventListener('volumechange', () => {
    unmute.hidden = !video.muted;
  });
  document.querySelector('#app')?.replaceChildren(main);
  name(texts.title);
  void roomName().then(
    (room) => room && name(room),
    () => undefined,
  );
  if (!canPlay(video)) return show('unsupported');
  show('waiting');
  for (;;) {
    const state = await probe();
    if (state === 'gone' || state === 'ended') return show(state);
    if (state === 'live') {
      video.onplaying = () => show('live');
      await play(video, playlist);
      if ((await probe()) === 'ended') return show('ended');
      show('interrupted');
    } else {
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }
}

applyTheme();
void startLanguage('').then(watch);
