<!-- A finished recording with its chapters. -->
<script lang="ts">
  import { duration, size } from '../meet/core/format';
  import type { RecordingStatus } from '../meet/core/recordings';
  import { currentLocale, t } from '../meet/text';
  import Icon from '../shared/controls/Icon.svelte';
  import { type Chapter, loadChapters } from './chapters';

  let { status, title, file }: { status: RecordingStatus; title: string; file: string } = $props();
  let video: HTMLVideoElement;
  let time = $state(0);
  let chapters = $state.raw<readonly Chapter[]>([]);
  const current = $derived(chapters.findLast(({ at }) => at <= time + 0.1));

  function jump({ at }: Chapter): void {
    video.currentTime = at;
    void video.play();
  }

  $effect(() => {
    loadChapters(file).then(
      list => (chapters = list),
      (error: unknown) => console.warn('chapters', error),
    );
  });
</script>

<p>{new Intl.DateTimeFormat(currentLocale(), { dateStyle: 'long', timeStyle: 'short' }).format(status.started_at)}</p>
<div class="player">
  <!-- svelte-ignore a11y_media_has_caption -->
  <!-- biome-ignore lint/a11y/useMediaCaption: recordings have no captions. -->
  <video
    src={file}
    controls
    playsinline
    preload="metadata"
    aria-label={title}
    ontimeupdate={() => (time = video.currentTime)}
    bind:this={video}
  ></video>
  {#if chapters.length > 0}
    <nav class="chapters" aria-label={t('chapters')}>
      <h2>{t('chapters')}</h2>
      {#each chapters as chapter (chapter)}
        <button type="button" aria-current={chapter === current || undefined} onclick={() => jump(chapter)}>
          <time>{duration(chapter.at * 1000)}</time><span dir="auto">{chapter.title}</span>
        </button>
      {/each}
    </nav>
  {/if}
</div>
<footer>
  <a class="secondary" href={file} download><Icon name="file" />{t('download')} ({size(status.bytes ?? 0, currentLocale())})</a>
  {#if status.details}
    <small>{status.details}</small>
  {/if}
</footer>
