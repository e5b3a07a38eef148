<!-- The transcript beside a recording: it follows the video, and a click on a line seeks. It grows while its job runs. -->
<script lang="ts">
  import type { TranscriptFile } from '../api/transcript';
  import { duration } from '../meet/core/format';
  import { nextWait } from '../meet/core/recordings';
  import { t } from '../meet/text';
  import { showCurrentRow } from './current-row';
  import { linesOf, search, transcriptUrl } from './transcript-lines';

  interface Props {
    file: string;
    /** Position of the video, seconds. */
    time: number;
    jump: (at: number) => void;
    onrepeat: (() => unknown) | undefined;
    offersFiles: boolean;
    /** Receives another URL whenever there are more subtitles. */
    onsubtitles: (url: string) => void;
  }

  let { file, time, jump, onrepeat, offersFiles, onsubtitles }: Props = $props();
  let transcript = $state.raw<TranscriptFile>();
  let isUnreachable = $state(false);
  let repeats = $state(0);
  let problem = $state('');
  let query = $state('');
  let list = $state<HTMLElement>();
  const lines = $derived(transcript ? linesOf(transcript) : []);
  const shown = $derived(search(lines, query));
  const current = $derived(lines.findLast(({ start }) => start <= time + 0.1));
  const message = $derived.by(() => {
    if (isUnreachable) return 'transcriptUnreachable';
    if (!transcript || transcript.pending) return 'transcriptPending';
    if (shown.length === 0) return lines.length > 0 ? 'transcriptNoMatch' : 'transcriptEmpty';
    return transcript.missing.length > 0 ? 'transcriptPartial' : undefined;
  });

  async function follow(url: string, signal: AbortSignal): Promise<void> {
    for (let waited = 0; ; waited += nextWait(waited)) {
      const response = await fetch(url, { signal }).catch(() => undefined);
      const loaded = response?.ok ? ((await response.json().catch(() => undefined)) as TranscriptFile | undefined) : undefined;
      if (signal.aborted) return;
      isUnreachable = !loaded;
      transcript = loaded ?? transcript;
      if (loaded?.cues.length) onsubtitles(`${transcriptUrl(file, 'vtt')}#${loaded.cues.length}`);
      if ((loaded && !loaded.pending) || response?.status === 401 || response?.status === 404) return;
      await new Promise(resolve => setTimeout(resolve, nextWait(waited)));
    }
  }

  async function repeat(): Promise<void> {
    try {
      problem = '';
      await onrepeat?.();
    } catch (error) {
      problem = error instanceof Error ? error.message : String(error);
    }
    repeats += 1;
  }

  $effect(() => {
    void repeats;
    const stop = new AbortController();
    void follow(transcriptUrl(file, 'json'), stop.signal);
    return () => stop.abort();
  });

  $effect(() => {
    if (current) showCurrentRow(list);
  });
</script>

<section class="transcript" aria-label={t('transcript')}>
  <header>
    <h2>{t('transcript')}</h2>
    {#each offersFiles && transcript?.cues.length ? ['TXT', 'VTT', 'JSON'] : [] as format (format)}
      {const label = $derived(t('transcriptDownload', { format }))}
      <a href={transcriptUrl(file, format.toLowerCase())} download title={label} aria-label={label}>{format}</a>
    {/each}
  </header>
  {#if transcript?.cues.length}
    <div class="field">
      <input type="search" dir="auto" placeholder={t('transcriptSearch')} aria-label={t('transcriptSearch')} bind:value={query}>
    </div>
  {/if}
  <div class="transcript-state">
    <p role="status">{problem || (message && t(message))}</p>
    {#if onrepeat && message === 'transcriptPartial'}
      <button type="button" class="secondary" onclick={repeat}>{t('tryAgain')}</button>
    {/if}
  </div>
  <ol bind:this={list}>
    {#each shown as line, index (index)}
      <li>
        <button type="button" aria-current={line === current || undefined} onclick={() => jump(line.start)}>
          <time>{duration(line.start * 1000)}</time>
          {#if line.name !== shown[index - 1]?.name}
            <b dir="auto">{line.name}</b>
          {/if}
          {#if line.reason}
            <i>{t(line.reason === 'no_sound' ? 'transcriptNoSound' : 'transcriptGap', { time: duration(line.end * 1000) })}</i>
          {:else}
            <span dir="auto">{line.text}</span>
          {/if}
        </button>
      </li>
    {/each}
  </ol>
</section>
