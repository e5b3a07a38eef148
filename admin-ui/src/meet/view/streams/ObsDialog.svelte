<!-- The server's address and the key with which an encoder joins the meeting. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import Field from '../../../shared/controls/Field.svelte';
  import type { Ingress, Ingresses, InputType } from '../../ingresses';
  import type { Notices } from '../../state/notices.svelte';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';
  import CopyField from '../common/CopyField.svelte';
  import Dialog from '../common/Dialog.svelte';

  /** Interval at which the encoder's state is requested, milliseconds. */
  const REFRESH_MS = 2000;
  const STATES: Readonly<Record<string, 'streamConnecting' | 'obsConnected' | 'streamFailed'>> = {
    ENDPOINT_BUFFERING: 'streamConnecting',
    ENDPOINT_PUBLISHING: 'obsConnected',
    ENDPOINT_ERROR: 'streamFailed',
  };

  let { ingresses, notices, close }: { ingresses: Ingresses; notices: Notices; close: () => void } = $props();
  const task = new Task();
  let ingress = $state.raw<Ingress>();
  let hasRtmp = $state(true);
  const isWhip = $derived(ingress?.input_type === 'WHIP_INPUT');
  const status = $derived(ingress && [t(STATES[ingress.state?.status ?? ''] ?? 'obsWaiting'), ingress.state?.error].filter(Boolean).join(': '));

  /** Without a type, the ingress that is in use, else any, else a new one. */
  async function load(type?: InputType): Promise<void> {
    const known = (await ingresses.list()).filter(({ input_type }) => type === undefined || input_type === type);
    ingress = known.find(({ state }) => state?.status === 'ENDPOINT_PUBLISHING') ?? known[0] ?? (await ingresses.create(type ?? 'RTMP_INPUT'));
    if (ingress) return;
    hasRtmp = false;
    await load('WHIP_INPUT');
  }

  /** Withdraws the keys of both protocols: the host cannot tell which one has leaked. */
  async function reset(): Promise<void> {
    const type = ingress?.input_type;
    for (const { ingress_id } of await ingresses.list()) await ingresses.delete(ingress_id);
    await load(type);
  }

  async function refresh(): Promise<void> {
    const before = ingress;
    if (task.busy || !before) return;
    const listed = await ingresses.list().catch(() => undefined);
    if (!listed || task.busy || before !== ingress) return;
    // Another host may have reset the key.
    ingress = listed.find(one => one.ingress_id === before.ingress_id) ?? listed.find(one => one.input_type === before.input_type) ?? before;
  }

  function askToReset(): void {
    notices.question = { title: t('resetKeyQuestion'), verb: t('resetKey'), act: () => task.run(reset) };
  }

  onMount(() => {
    void task.run(load);
    const timer = setInterval(refresh, REFRESH_MS);
    return () => clearInterval(timer);
  });
</script>

<Dialog title={t('streamFromObs')} {close}>
  {#if ingress}
    <!-- Chromium warns about password fields outside a form. -->
    <form onsubmit={event => event.preventDefault()}>
      {#if hasRtmp}
        <Field label={t('obsProtocol')}>
          <select
            name="protocol"
            value={isWhip ? 'WHIP_INPUT' : 'RTMP_INPUT'}
            onchange={({ currentTarget: { value } }) => task.run(() => load(value as InputType))}
          >
            <option value="RTMP_INPUT">RTMP</option>
            <option value="WHIP_INPUT">WHIP</option>
          </select>
        </Field>
      {/if}
      <p class="note">{t(isWhip ? 'obsHelpWhip' : 'obsHelpRtmp')}</p>
      <CopyField name="obs-server" label={t('server')} value={ingress.url ?? ''} />
      <!-- OBS has the name "Bearer Token" in most of its languages. -->
      <CopyField name={isWhip ? 'obs-token' : 'obs-key'} label={isWhip ? 'Bearer Token' : t('streamKey')} value={ingress.stream_key ?? ''} isSecret />
    </form>
  {/if}
  <p class="note" role="status">{status}</p>
  <p class="note error" role="alert" dir="auto">{task.problem}</p>
  {#if ingress}
    <footer>
      <button type="button" class="secondary" data-control="reset-key" aria-busy={task.busy} onclick={askToReset}>{t('resetKey')}</button>
    </footer>
  {/if}
</Dialog>
