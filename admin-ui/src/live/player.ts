// Plays HLS with hls.js, or else with the browser's own player.
import Hls from 'hls.js';

/** Seconds without progress after which a player is replaced. */
const STALL_S = 6;

export const canPlay = (video: HTMLVideoElement): boolean => Hls.isSupported() || video.canPlayType('application/vnd.apple.mpegurl') !== '';

/** Plays until the stream ends, fails or stalls, or another node continues it. A new player then starts at the live edge. */
export async function play(video: HTMLVideoElement, playlist: string): Promise<void> {
  const hls = Hls.isSupported() ? new Hls({ maxLiveSyncPlaybackRate: 1.1, backBufferLength: 30 }) : undefined;
  const listeners = new AbortController();
  let timer: ReturnType<typeof setInterval> | undefined;
  await new Promise<unknown>((resolve) => {
    const { signal } = listeners;
    for (const event of ['ended', 'error']) video.addEventListener(event, resolve, { signal });
    video.addEventListener('loadedmetadata', () => void start(video), { signal, once: true });
    let [position, stalledS] = [-1, 0];
    timer = setInterval(() => {
      const isPausedByViewer = video.paused && video.readyState > 0;
      stalledS = video.currentTime === position && !isPausedByViewer ? stalledS + 1 : 0;
      position = video.currentTime;
      if (stalledS >= STALL_S) resolve(undefined);
    }, 1000);
    if (!hls) {
      video.src = playlist;
      return;
    }
    let run: number | undefined;
    hls.on(Hls.Events.LEVEL_LOADED, (_, { details }) => {
      run ??= details.endCC;
      if (run !== details.endCC) resolve(undefined);
    });
    hls.on(Hls.Events.ERROR, (_, { fatal }) => fatal && resolve(undefined));
    hls.loadSource(playlist);
    hls.attachMedia(video);
  });
  clearInterval(timer);
  listeners.abort();
  hls?.destroy();
}

/** Most browsers start a video without a click only if it is muted. */
async function start(video: HTMLVideoElement): Promise<void> {
  await video.play().catch(async (error: Error) => {
    if (error.name !== 'NotAllowedError') return;
    video.muted = true;
    await video.play().catch(() => undefined);
  });
}
