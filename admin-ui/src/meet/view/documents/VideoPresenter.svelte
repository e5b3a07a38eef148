<!-- The presenter's view of a video file: the picture as everybody sees it, and the controls of the playback. -->
<script lang="ts">
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { duration } from '../../core/format';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import type { VideoFile } from '../../video-file';

  let { meeting, video, stop }: { meeting: Meeting; video: VideoFile; stop: () => void } = $props();
  let isPaused = $state(true);
  let position = $state(0);
  let length = $state(0);

  function show(place: HTMLElement): () => void {
    const { canvas, element } = video;
    const read = (): void => {
      isPaused = element.paused;
      position = element.currentTime;
      // Files that a browser has recorded do not state their duration.
      length = Number.isFinite(element.duration) ? element.duration : element.currentTime;
    };
    Object.assign(element, { onplay: read, onpause: read, ontimeupdate: read, ondurationchange: read });
    read();
    place.append(canvas);
    return () => canvas.remove();
  }

  function seek(seconds: number): void {
    const { element } = video;
    element.currentTime = seconds;
  }

  $effect(() => video.useSpeaker(meeting.devices.inUse.audiooutput));
</script>

<section class="sheet presenter video-presenter" aria-label={t('youArePresenting')}>
  <div class="slide" role="img" aria-label={video.name} {@attach show}></div>
  <div class="presenter-tools">
    <div class="playback">
      <IconButton
        icon={isPaused ? 'resume' : 'pause'}
        label={t(isPaused ? 'play' : 'pause')}
        onclick={() => (isPaused ? video.play() : video.element.pause())}
      />
      <input
        type="range"
        max={Math.round(length)}
        value={position}
        aria-label={t('videoPosition')}
        aria-valuetext={duration(position * 1000)}
        oninput={event => seek(event.currentTarget.valueAsNumber)}
      >
      <span class="soft">{duration(position * 1000)} / {duration(length * 1000)}</span>
    </div>
    <button type="button" class="secondary slim danger" onclick={stop}>{t('stopPresenting')}</button>
    {#if meeting.me?.mayUnmute === false}
      <p class="note" role="status">{t('videoKeptMuted')}</p>
    {/if}
  </div>
</section>
