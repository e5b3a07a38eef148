// "Stream from OBS": the dialog with the server's address and the key with which an encoder joins the meeting.
import { h, Live, setAttribute, setText } from '../../shared/dom';
import type { Ingress, InputType } from '../ingresses';
import { live, t } from '../text';
import { copyField } from './copy-field';
import { dialog } from './dialog';
import type { Feature, FeatureContext } from './features';
import { requestProblem } from './request-problem';

/** Interval at which the open dialog requests the encoder's state, milliseconds. */
const REFRESH_MS = 2000;
const STATES: Readonly<Record<string, 'streamConnecting' | 'obsConnected' | 'streamFailed'>> = {
  ENDPOINT_BUFFERING: 'streamConnecting',
  ENDPOINT_PUBLISHING: 'obsConnected',
  ENDPOINT_ERROR: 'streamFailed',
};

export function streamFromObs({ session, confirm }: FeatureContext): Feature {
  let ingress: Ingress | undefined;
  let hasRtmp = true;
  let isBusy = false;
  /** Number of changes, by which a late list is recognised. */
  let version = 0;
  let timer: ReturnType<typeof setInterval> | undefined;

  const protocol = h('select', { name: 'protocol', onchange: () => void run(() => load(protocol.value as InputType)) }, h('option', { value: 'RTMP_INPUT' }, 'RTMP'), h('option', { value: 'WHIP_INPUT' }, 'WHIP'));
  const protocolField = h('label', { class: 'field' }, h('span', {}, live('obsProtocol')), protocol);
  const help = h('p', { class: 'note' });
  const server = copyField('obs-server', live('server'));
  const rtmpKey = copyField('obs-key', live('streamKey'), true);
  // OBS has this name in most of its languages.
  const whipKey = copyField('obs-token', new Live(() => 'Bearer Token'), true);
  const status = h('p', { class: 'note', role: 'status' });
  const error = h('p', { class: 'note error', role: 'alert', dir: 'auto' });
  // Chromium warns about password fields outside a form.
  const fields = h('form', { onsubmit: (event: Event) => event.preventDefault() }, protocolField, help, server.root, rtmpKey.root, whipKey.root);
  const resetButton = h('button', { type: 'button', class: 'secondary', 'data-control': 'reset-key', onclick: () => confirm(t('resetKeyQuestion'), t('resetKey'), () => void run(reset)) }, live('resetKey'));
  const root = dialog('streamFromObs', h('div', { class: 'dialog-body' }, fields, status, error), h('footer', {}, resetButton));
  root.addEventListener('close', () => clearInterval(timer));

  /** Without a type, the ingress that is in use, else any, else a new one. */
  async function load(type?: InputType): Promise<void> {
    const known = (await session.ingresses.list()).filter(({ input_type }) => type === undefined || input_type === type);
    ingress = known.find(({ state }) => state?.status === 'ENDPOINT_PUBLISHING') ?? known[0] ?? (await session.ingresses.create(type ?? 'RTMP_INPUT'));
    if (ingress) return;
    hasRtmp = false;
    await load('WHIP_INPUT');
  }

  /** Withdraws the keys of both protocols: the host cannot tell which one has leaked. */
  async function reset(): Promise<void> {
    const type = ingress?.input_type;
    for (const { ingress_id } of await session.ingresses.list()) await session.ingresses.delete(ingress_id);
    ingress = undefined;
    await load(type);
  }

  async function run(act: () => Promise<void>): Promise<void> {
    if (isBusy) return;
    isBusy = true;
    version += 1;
    setText(error, '');
    setAttribute(resetButton, 'aria-busy', 'true');
    await act().catch((cause: unknown) => setText(error, requestProblem(cause)));
    setAttribute(resetButton, 'aria-busy', undefined);
    isBusy = false;
    draw();
  }

  async function refresh(): Promise<void> {
    if (isBusy || !ingress) return;
    const [mine, { ingress_id, input_type }] = [version, ingress];
    const listed = await session.ingresses.list().catch(() => undefined);
    if (!listed || mine !== version) return;
    // Another host may have reset the key.
    ingress = listed.find((one) => one.ingress_id === ingress_id) ?? listed.find((one) => one.input_type === input_type) ?? ingress;
    draw();
  }

  function draw(): void {
    const isWhip = ingress?.input_type === 'WHIP_INPUT';
    fields.hidden = !ingress;
    resetButton.hidden = !ingress;
    protocolField.hidden = !hasRtmp;
    protocol.value = isWhip ? 'WHIP_INPUT' : 'RTMP_INPUT';
    setText(help, t(isWhip ? 'obsHelpWhip' : 'obsHelpRtmp'));
    server.set(ingress?.url ?? '');
    for (const key of [rtmpKey, whipKey]) key.set(ingress?.stream_key ?? '');
    rtmpKey.root.hidden = isWhip;
    whipKey.root.hidden = !isWhip;
    const state = t(STATES[ingress?.state?.status ?? ''] ?? 'obsWaiting');
    setText(status, ingress ? [state, ingress.state?.error].filter(Boolean).join(': ') : '');
  }

  function open(): void {
    // The user may be in another room by now.
    ingress = undefined;
    draw();
    root.showModal();
    void run(load);
    timer = setInterval(() => void refresh(), REFRESH_MS);
  }

  return {
    activities: [{ name: 'obs', icon: 'camera', label: () => t('streamFromObs'), isAvailable: () => session.host() !== undefined && session.ingresses.isAllowed(), open }],
    dialogs: [root],
    ended: () => clearInterval(timer),
  };
}
