<!-- The dialog in which a host starts a live stream, follows its state and stops it. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { outputsOf } from '../../core/streams';
  import type { LiveStreams } from '../../state/live-streams.svelte';
  import type { Notices } from '../../state/notices.svelte';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';
  import CopyField from '../common/CopyField.svelte';
  import Dialog from '../common/Dialog.svelte';
  import GoLiveForm from './GoLiveForm.svelte';

  const STATES = { connecting: 'streamConnecting', live: 'live', failed: 'streamFailed' } as const;

  let { streams, isWebinar, notices, close }: { streams: LiveStreams; isWebinar: boolean; notices: Notices; close: () => void } = $props();
  const form = $props.id();
  const task = new Task();
  const isStreaming = $derived(streams.running.length > 0);
  let isOpen = true;
  let server = $state('');

  async function run(act: () => Promise<void>): Promise<void> {
    await task.run(act);
    if (task.problem && !isOpen) notices.problem(task.problem);
  }

  function askToStop(): void {
    const act = (): Promise<void> => run(() => streams.stop().then(() => void (isOpen && close())));
    const isOfStream = streams.running.some(({ egress_id }) => streams.watchLink?.includes(egress_id));
    notices.question = { title: t('stopStreamingQuestion'), text: isOfStream ? t('stopStreamingText') : '', verb: t('stopStreaming'), act };
  }

  /** The button that had the focus is gone. Not "Stop streaming": a second Enter after "Go live" would press it. */
  const keepFocus = (button: HTMLElement): void => button.closest('dialog')?.querySelector('button')?.focus();

  onMount(() => {
    void streams.refresh();
    return () => {
      isOpen = false;
    };
  });
</script>

<Dialog title={t('liveStreaming')} {close}>
  <ul class="stream-outputs" aria-live="polite">
    {#each streams.all.flatMap(outputsOf) as { url, state, reason }}
      <li data-stream={state}>
        <strong>{t(STATES[state])}</strong>
        <bdi>{url ?? t('watchPage')}</bdi>
        {#if reason}
          <p dir="auto">{reason}</p>
        {/if}
      </li>
    {/each}
  </ul>
  {#if streams.watchLink}
    <CopyField name="watch-link" label={t('watchLink')} value={streams.watchLink} />
  {/if}
  {#if !isStreaming}
    <GoLiveForm id={form} {isWebinar} bind:server start={(url, layout) => run(() => streams.start(url, layout))} />
  {/if}
  <p class="note error" role="alert" dir="auto">{task.problem}</p>
  <footer>
    {#if isStreaming}
      <button type="button" class="primary danger" data-control="stop-stream" aria-busy={task.busy} onclick={askToStop} {@attach keepFocus}>
        {t('stopStreaming')}
      </button>
    {:else}
      <button type="submit" {form} class="primary" data-control="start-stream" aria-busy={task.busy}><Icon name="live" />{t('goLive')}</button>
    {/if}
  </footer>
</Dialog>
