<!-- The watch page of a live stream, at /w/ID/LINK or /w/ID. A webinar's is at /w/ROOM/LINK, and shows each of its streams in turn. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import type { RecordingStatus, WebinarStream } from '../api/routes';
  import { brand } from '../meet/brand.svelte';
  import { startTime } from '../meet/core/format';
  import { OtherNodes } from '../meet/other-nodes';
  import { apiBase } from '../meet/recording';
  import { currentLocale, t } from '../meet/text';
  import OperatorLinks from '../meet/view/common/OperatorLinks.svelte';
  import { basePath } from '../shared/base-path';
  import { canPlay, play } from './player';

  type Stream = 'waiting' | 'live' | 'interrupted' | 'ended' | 'gone' | 'unsupported';

  const TEXTS = {
    waiting: 'watchWaiting',
    live: 'live',
    interrupted: 'watchInterrupted',
    ended: 'watchEnded',
    gone: 'watchGone',
    unsupported: 'watchUnsupported',
  } as const;
  const RETRY_MS = 1000;
  /** Interval at which the page asks whether a webinar has gone live. */
  const WEBINAR_MS = 3000;
  /** A machine without power never answers. */
  const PROBE_MS = 4000;
  const NODES_MS = 60_000;
  const [id, link] = location.pathname.slice(basePath.length).split('/').slice(2);
  const otherNodes = new OtherNodes();
  let node = location.origin + basePath;
  const isWebinar = link !== undefined && !id?.startsWith('EG_');
  /** Path of the stream's files. */
  let folder = `/hls/${id}/${link ? `${link}/` : ''}`;
  const address = (file: string): string => node + folder + file;
  const readNodes = (): void => void otherNodes.load(isWebinar ? `${node}/meet/meetings/${id}/stream/nodes?link=${link}` : address('nodes.json'));
  let nextStart = $state<number | null>(null);
  let video: HTMLVideoElement;
  let stream = $state<Stream>('waiting');
  let title = $state(t('watchTitle'));
  let isMuted = $state(false);

  /** After a failure, the next request goes to another node. */
  async function get(path: string): Promise<Response | undefined> {
    const response = await fetch(node + path, { cache: 'no-store', signal: AbortSignal.timeout(PROBE_MS) }).catch(() => undefined);
    if (!response || response.status >= 500) node = apiBase((await otherNodes.successorOf(node)) ?? node);
    return response;
  }

  /** The state that the playlist shows; `undefined` if it is not there yet. */
  async function probe(): Promise<Stream | undefined> {
    const response = await get(`${folder}index.m3u8`);
    if (response?.status === 401 || response?.status === 404) return 'gone';
    if (response?.status === 410) return 'ended';
    const text = response?.ok ? await response.text().catch(() => undefined) : undefined;
    if (text === undefined) return undefined;
    return text.includes('#EXT-X-ENDLIST') ? 'ended' : 'live';
  }

  /** Only viewers with a link get the name of the room. */
  async function readTitle(): Promise<void> {
    const response = link ? await fetch(`${basePath}/recordings/${id}/status?link=${link}`) : undefined;
    const status = response?.ok ? ((await response.json()) as RecordingStatus) : undefined;
    title = status?.title || status?.room || title;
  }

  /** Plays the stream, and returns the state with which it is over. */
  async function watch(): Promise<Stream> {
    for (;;) {
      const found = await probe();
      if (found === 'gone' || found === 'ended') return found;
      if (found === 'live') {
        readNodes();
        const timer = setInterval(readNodes, NODES_MS);
        await play(video, address('index.m3u8'));
        clearInterval(timer);
        if ((await probe()) === 'ended') return 'ended';
        stream = 'interrupted';
      } else {
        await new Promise(resolve => setTimeout(resolve, RETRY_MS));
      }
    }
  }

  async function followWebinar(): Promise<Stream> {
    for (let waited = 0; ; waited += WEBINAR_MS) {
      if (waited % NODES_MS === 0) readNodes();
      const response = await get(`/meet/meetings/${id}/stream?link=${link}`);
      if (response?.status === 404) return 'gone';
      const webinar: WebinarStream | undefined = response?.ok ? await response.json().catch(() => undefined) : undefined;
      if (webinar) [title, nextStart] = [webinar.title ?? title, webinar.next_start];
      if (webinar?.playlist) {
        folder = webinar.playlist.replace('index.m3u8', '');
        await watch();
      }
      if (webinar?.playlist || webinar?.over) stream = 'ended';
      await new Promise(resolve => setTimeout(resolve, WEBINAR_MS));
    }
  }

  onMount(async () => {
    if (!isWebinar) readTitle().catch(() => undefined);
    if (canPlay(video)) stream = await (isWebinar ? followWebinar() : watch());
    else stream = 'unsupported';
  });
</script>

<svelte:head><title>{title} · {brand.name}</title></svelte:head>

<main class="broadcast" data-stream={stream}>
  <header>
    <h1 dir="auto">{title}</h1>
    {#if isMuted}
      <button type="button" class="secondary" onclick={() => (isMuted = false)}>{t('watchUnmute')}</button>
    {/if}
  </header>
  <div class="screen">
    <!-- svelte-ignore a11y_media_has_caption -->
    <!-- biome-ignore lint/a11y/useMediaCaption: streams have no captions. -->
    <video controls playsinline aria-label={t('watchTitle')} onplaying={() => (stream = 'live')} bind:muted={isMuted} bind:this={video}></video>
    <p role="status">
      {t(TEXTS[stream])}{stream === 'waiting' && nextStart ? ` ${t('scheduledFor', { date: startTime(nextStart, currentLocale()) })}` : ''}
    </p>
  </div>
  <OperatorLinks />
</main>
