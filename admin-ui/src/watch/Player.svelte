<!-- A finished recording with its chapters, transcript and chat. -->
<script lang="ts">
  import type { RecordingStatus } from '../api/routes';
  import { duration, size } from '../meet/core/format';
  import { currentLocale, t } from '../meet/text';
  import { basePath } from '../shared/base-path';
  import Icon from '../shared/controls/Icon.svelte';
  import Chat from './Chat.svelte';
  import { type Chapter, loadChapters } from './chapters';
  import { loadPoster } from './poster';
  import Transcript from './Transcript.svelte';

  interface Props {
    status: RecordingStatus;
    title: string;
    file: string;
    /** Requests the missing parts of the transcript. The player waits for a returned promise, and shows its error. */
    onrepeat?: (() => unknown) | undefined;
  }

  let { status, title, file, onrepeat }: Props = $props();
  let subtitles = $state<string>();
  let video: HTMLVideoElement;
  let time = $state(0);
  let poster = $state<string>();
  let chapters = $state.raw<readonly Chapter[]>([]);
  const current = $derived(chapters.findLast(({ at }) => at <= time + 0.1));

  function jump(at: number): void {
    video.currentTime = at;
    void video.play();
  }

  function showTrack({ track }: HTMLTrackElement): void {
    track.mode = 'showing';
  }

  $effect(() => {
    loadChapters(file).then(
      list => (chapters = list),
      (error: unknown) => console.warn('chapters', error),
    );
  });

  $effect(() => {
    const search = new AbortController();
    video.addEventListener('play', () => search.abort(), { signal: search.signal });
    loadPoster(file, search.signal).then(
      url => (poster = url),
      (error: unknown) => search.signal.aborted || console.warn('poster', error),
    );
    return () => search.abort();
  });
</script>

<p>{new Intl.DateTimeFormat(currentLocale(), { dateStyle: 'long', timeStyle: 'short' }).format(status.started_at)}</p>
<div class="player">
  <!-- svelte-ignore a11y_media_has_caption -->
  <!-- biome-ignore lint/a11y/useMediaCaption: only recordings with a transcript have captions. -->
  <video
    src={file}
    {poster}
    controls
    controlslist={status.hides_download ? 'nodownload' : undefined}
    playsinline
    preload="metadata"
    aria-label={title}
    oncontextmenu={event => status.hides_download && event.preventDefault()}
    ontimeupdate={() => (time = video.currentTime)}
    bind:this={video}
  >
    {#each status.captions as { path, language, label } (path)}
      <track kind="captions" {label} srclang={language} src={basePath + path}>
    {/each}
    {#key subtitles}
      {#if subtitles}
        <track kind="captions" label={t('captions')} src={subtitles} {@attach showTrack}>
      {/if}
    {/key}
  </video>
  {#if status.transcript}
    <Transcript {file} {time} {jump} {onrepeat} offersFiles={!status.hides_download} onsubtitles={url => (subtitles = url)} />
  {/if}
  {#if status.has_chat}
    <Chat {file} {time} {jump} />
  {/if}
  {#if chapters.length > 0}
    <nav class="chapters" aria-label={t('chapters')}>
      <h2>{t('chapters')}</h2>
      {#each chapters as chapter (chapter)}
        <button type="button" aria-current={chapter === current || undefined} onclick={() => jump(chapter.at)}>
          <time>{duration(chapter.at * 1000)}</time><span dir="auto">{chapter.title}</span>
        </button>
      {/each}
    </nav>
  {/if}
</div>
<footer>
  {#if !status.hides_download}
    <a class="secondary" href={file} download><Icon name="file" />{t('download')} ({size(status.bytes ?? 0, currentLocale())})</a>
  {/if}
  {#if status.details}
    <small>{status.details}</small>
  {/if}
</footer>
