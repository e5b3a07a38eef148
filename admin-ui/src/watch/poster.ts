// The poster of a recording: one of its frames that is not black. The browser takes it from the file, so that imported recordings and
// single tracks have one too.

/** Positions that are tried, as shares of the length. The start comes last, because cameras are often still off then. */
const POSITIONS = [0.1, 0.3, 0.5, 0.7, 0.9, 0.98, 0];
/** Level of 255 up to which a pixel counts as black. The background of a composed video has 16. */
const BLACK_MAX = 48;
/** Share of lit pixels with which the search ends. An upright phone camera fills a third of a wide picture. */
const LIT_ENOUGH = 0.2;
/** Widths of the poster at most, and of the copy whose pixels are counted. */
const POSTER_WIDTH = 1280;
const SAMPLE_WIDTH = 64;

/** Share of the pixels that are not black, of RGBA data. */
function litShare(pixels: Uint8ClampedArray): number {
  let lit = 0;
  for (let at = 0; at < pixels.length; at += 4) {
    if (Math.max(...pixels.subarray(at, at + 3)) > BLACK_MAX) lit += 1;
  }
  return lit / (pixels.length / 4);
}

/** The data URL of a picture from the video at `url`; `undefined` if the file has only sound. */
export async function loadPoster(url: string, signal: AbortSignal): Promise<string | undefined> {
  // Seeking in the player itself would change where it starts.
  const video = Object.assign(document.createElement('video'), { muted: true, playsInline: true, preload: 'metadata', src: url });
  try {
    await next(video, 'loadedmetadata', signal);
    return video.videoWidth > 0 ? (await brightFrame(video, signal))?.toDataURL('image/jpeg', 0.85) : undefined;
  } finally {
    // Ends the download.
    video.removeAttribute('src');
    video.load();
  }
}

/** The first frame that is lit enough, or else the one that is lit most. */
async function brightFrame(video: HTMLVideoElement, signal: AbortSignal): Promise<HTMLCanvasElement | undefined> {
  let best: { frame: HTMLCanvasElement; lit: number } | undefined;
  for (const position of Number.isFinite(video.duration) ? POSITIONS : [0]) {
    video.currentTime = position && position * video.duration;
    await next(video, 'seeked', signal);

    const sample = draw(video, SAMPLE_WIDTH);
    const lit = litShare(sample.getImageData(0, 0, sample.canvas.width, sample.canvas.height).data);
    if (!best || lit > best.lit) best = { frame: draw(video, Math.min(video.videoWidth, POSTER_WIDTH)).canvas, lit };
    if (lit >= LIT_ENOUGH) break;
  }
  return best?.frame;
}

function draw(video: HTMLVideoElement, width: number): CanvasRenderingContext2D {
  const height = Math.ceil((width * video.videoHeight) / video.videoWidth);
  const context = Object.assign(document.createElement('canvas'), { width, height }).getContext('2d');
  if (!context) throw new Error('the browser has no canvas');
  context.drawImage(video, 0, 0, width, height);
  return context;
}

function next(video: HTMLVideoElement, event: string, signal: AbortSignal): Promise<unknown> {
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    video.addEventListener(event, resolve, { once: true });
    video.addEventListener('error', () => reject(new Error(video.error?.message)), { once: true });
    signal.addEventListener('abort', () => reject(signal.reason), { once: true });
  });
}
