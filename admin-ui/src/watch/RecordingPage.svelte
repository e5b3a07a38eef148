<!-- The page of a recording. The same link shows the progress until the file is ready. -->
<script lang="ts">
  import type { RecordingStatus } from '../api/routes';
  import { brand } from '../meet/brand.svelte';
  import { filePath, nextWait, progressOf } from '../meet/core/recordings';
  import { progressText } from '../meet/recording-progress';
  import { t } from '../meet/text';
  import Brand from '../meet/view/common/Brand.svelte';
  import OperatorLinks from '../meet/view/common/OperatorLinks.svelte';
  import { basePath } from '../shared/base-path';
  import Player from './Player.svelte';

  const path = location.pathname.slice(basePath.length);
  let status = $state.raw<RecordingStatus>();
  let refusal = $state<'recordingGone' | 'recordingProtected'>();
  const progress = $derived(status && progressOf(status));
  const title = $derived(refusal ? t(refusal) : status && t('recordingOf', { room: status.title || status.room }));

  async function follow(): Promise<void> {
    for (let waited = 0; ; waited += nextWait(waited)) {
      const response = await fetch(basePath + filePath(path, '/status'), { cache: 'no-store' }).catch(() => undefined);
      if (response?.status === 401 || response?.status === 404) refusal = 'recordingGone';
      if (response?.status === 403) refusal = 'recordingProtected';
      if (response?.ok) status = (await response.json()) as RecordingStatus;
      if (refusal || progress?.state === 'ready' || progress?.state === 'failed') return;
      await new Promise(resolve => setTimeout(resolve, nextWait(waited)));
    }
  }

  void follow();
</script>

<svelte:head><title>{title ? `${title} · ${brand.name}` : brand.name}</title></svelte:head>

{#if title}
  <main class="watch">
    <header><Brand /></header>
    <h1>{title}</h1>
    {#if status && progress && !refusal}
      {#if status.parts && status.parts.length > 1}
        <nav class="parts">
          {#each status.parts as part, index (part)}
            <a class={part === path ? 'primary' : 'secondary'} href={basePath + part} aria-current={part === path && 'page'}
              >{t('recordingPart', { number: index + 1 })}</a
            >
          {/each}
        </nav>
      {/if}
      {#if progress.state === 'ready'}
        <Player {status} {title} file={basePath + filePath(path)} />
      {:else}
        <p role="status" data-recording={progress.state}>{progressText(progress)}</p>
      {/if}
    {/if}
    <OperatorLinks />
  </main>
{/if}
