// "Go live": the dialog in which a host starts a live stream, follows its state and stops it.
import { h, setAttribute, setText } from '../../shared/dom';
import { icon } from '../../shared/icons';
import { type Egress, hasWatchPage, isRunning, type Output, outputsOf } from '../core/streams';
import type { RecordingLayout } from '../recording';
import { language, live, t } from '../text';
import { copyField } from './copy-field';
import { dialog } from './dialog';
import type { Feature, FeatureContext } from './features';
import { goLiveForm } from './go-live-form';
import { requestProblem } from './request-problem';

/** Intervals at which the state of the streams is requested with the dialog open and closed, milliseconds. */
const OPEN_MS = 1000;
const CLOSED_MS = 3000;
const FORM = 'go-live-form';
const STATES = { connecting: 'streamConnecting', live: 'live', failed: 'streamFailed' } as const;

export function goLive({ session, changed, problem }: FeatureContext): Feature {
  /** The running streams, and those that have failed while this page followed them. */
  let streams: Egress[] = [];
  /** Number of requests, by which a late list is recognised. */
  let version = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isBusy = false;
  let wasLive = false;
  let drawn = '';
  const links = new Map<string, string>();

  const form = goLiveForm(FORM, (url, layout) => void run(() => start(url, layout)));
  const outputs = h('ul', { class: 'stream-outputs', 'aria-live': 'polite' });
  const link = copyField('watch-link', live('watchLink'));
  const error = h('p', { class: 'note error', role: 'alert', dir: 'auto' });
  const startButton = h('button', { type: 'submit', form: FORM, class: 'primary', 'data-control': 'start-stream' }, icon('live'), live('goLive'));
  const stopButton = h('button', { type: 'button', class: 'primary danger', 'data-control': 'stop-stream', onclick: () => void run(stop) }, live('stopStreaming'));
  const root = dialog('liveStreaming', h('div', { class: 'dialog-body' }, outputs, link.root, form.root, error), h('footer', {}, startButton, stopButton));
  root.addEventListener('close', form.clearKey);

  const running = (): Egress[] => streams.filter(isRunning);

  async function start(url: string | undefined, layout: RecordingLayout): Promise<void> {
    streams = [await session.streams.start(url, layout)];
    form.clearKey();
  }

  async function stop(): Promise<void> {
    for (const { egress_id } of running()) {
      await session.streams.stop(egress_id);
      streams = streams.filter((stream) => stream.egress_id !== egress_id);
    }
    root.close();
  }

  async function run(act: () => Promise<void>): Promise<void> {
    if (isBusy) return;
    isBusy = true;
    version += 1;
    setText(error, '');
    draw();
    try {
      await act();
    } catch (cause) {
      if (root.open) setText(error, requestProblem(cause));
      else problem(requestProblem(cause));
    }
    isBusy = false;
    draw();
    void refresh();
  }

  async function refresh(): Promise<void> {
    clearTimeout(timer);
    if (isBusy) return;
    const mine = ++version;
    // While a node is replaced, the last state stays.
    const listed = await session.streams.list().catch(() => undefined);
    if (mine !== version) return;
    if (listed) update(listed);
    if (root.open || running().length > 0) timer = setTimeout(() => void refresh(), root.open ? OPEN_MS : CLOSED_MS);
    const id = running().find(hasWatchPage)?.egress_id;
    if (id && root.open && !links.has(id)) await requestLink(id);
  }

  function update(listed: readonly Egress[]): void {
    const before = new Map(streams.map((stream) => [stream.egress_id, stream]));
    streams = listed.filter((stream) => isRunning(stream) || before.has(stream.egress_id));
    for (const stream of streams) {
      const earlier = before.get(stream.egress_id);
      if (!root.open && stream.status === 'EGRESS_FAILED' && earlier?.status !== stream.status) problem(t('streamEnded', { reason: stream.error || t('noReason') }));
    }
    draw();
    changed();
  }

  async function requestLink(id: string): Promise<void> {
    links.set(id, '');
    try {
      links.set(id, await session.streams.watchLink(id));
    } catch (cause) {
      links.delete(id);
      console.warn('no link to the watch page', cause);
    }
    draw();
  }

  function draw(): void {
    const shown = streams.flatMap(outputsOf);
    // Screen readers announce each replaced row.
    const next = JSON.stringify([language(), shown]);
    if (next !== drawn) outputs.replaceChildren(...shown.map(row));
    drawn = next;
    const address = links.get(running().find(hasWatchPage)?.egress_id ?? '') ?? '';
    link.set(address);
    link.root.hidden = !address;
    const isStreaming = running().length > 0;
    const hasSwitched = form.root.hidden !== isStreaming;
    form.root.hidden = isStreaming;
    startButton.hidden = isStreaming;
    stopButton.hidden = !isStreaming;
    for (const button of [startButton, stopButton]) setAttribute(button, 'aria-busy', isBusy ? 'true' : undefined);
    if (hasSwitched && root.open) focus();
  }

  /** Not on "Stop streaming": a second Enter after "Go live" would press it. */
  function focus(): void {
    if (form.root.hidden) root.querySelector('button')?.focus();
    else form.focus();
  }

  function open(): void {
    setText(error, '');
    draw();
    root.showModal();
    focus();
    void refresh();
  }

  return {
    activities: [{ name: 'live', icon: 'live', label: () => t(session.isLive() || running().length > 0 ? 'liveStreaming' : 'goLive'), isAvailable: () => session.canRecord(), open }],
    dialogs: [root],
    draw() {
      const isLive = session.isLive() && session.canRecord();
      if (isLive !== wasLive) void refresh();
      wasLive = isLive;
    },
    ended() {
      version += 1;
      clearTimeout(timer);
    },
  };
}

function row({ url, state, reason }: Output): HTMLElement {
  return h('li', { 'data-stream': state }, h('strong', {}, t(STATES[state])), h('bdi', {}, url ?? t('watchPage')), reason !== '' && h('p', { dir: 'auto' }, reason));
}
