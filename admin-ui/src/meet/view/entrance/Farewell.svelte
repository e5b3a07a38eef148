<!-- The page after the meeting, with its recordings and their progress. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import { farewell } from '../../core/problems';
  import { progressText } from '../../recording-progress';
  import type { FarewellScreen } from '../../state/screen.svelte';
  import { t } from '../../text';
  import OperatorLinks from '../common/OperatorLinks.svelte';

  /** Time to read why the meeting is over, milliseconds. */
  const RETURN_MS = 4000;

  let { reason, recordings, rejoin, back, returnUrl }: FarewellScreen = $props();
  const texts = $derived(farewell(reason));
  let watchable = $derived(recordings?.list() ?? []);

  $effect(() => {
    const links = recordings;
    links?.listen({ changed: () => (watchable = links.list()), ready: () => undefined });
  });
  $effect(() => {
    const url = returnUrl;
    const hasLeft = reason === 'CLIENT_INITIATED';
    if (!url || (texts.rejoin && !hasLeft) || watchable.length > 0) return;
    const timer = setTimeout(() => location.replace(url), hasLeft ? 0 : RETURN_MS);
    return () => clearTimeout(timer);
  });
</script>

<main class="farewell">
  <div class="card" role="status">
    <h1>{texts.title}</h1>
    <p>{texts.text}</p>
    {#each watchable as recording (recording.path)}
      <div class="recording-entry">
        <a class="secondary" href={recording.url} target="_blank" rel="noopener" data-recording={recording.state}
          ><Icon name="record" />{t('watchRecording')}</a
        >
        {#if recording.state !== 'ready'}
          <small>{progressText(recording)}</small>
        {/if}
      </div>
    {/each}
    <div class="join-row" {@attach row => row.querySelector('button')?.focus()}>
      {#if texts.rejoin}
        <button type="button" class="primary big" onclick={rejoin}>{t('joinAgain')}</button>
      {/if}
      {#if returnUrl}
        <button type="button" class="big {texts.rejoin ? 'secondary' : 'primary'}" onclick={() => location.replace(returnUrl)}>
          {t('returnTo', { site: returnUrl.split('/')[2] ?? '' })}
        </button>
      {:else if back}
        <button type="button" class="big {texts.rejoin ? 'secondary' : 'primary'}" onclick={back}>{t('backToStart')}</button>
      {/if}
    </div>
    <OperatorLinks />
  </div>
</main>
