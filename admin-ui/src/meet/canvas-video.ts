// A canvas as a video track, for everything that the page presents as a shared screen.
import type { Size } from './core/layout';

/** Interval of the frames while nothing changes, milliseconds. Late joiners and recordings need frames of a still picture too. */
export const STILL_FRAME_MS = 200;
/** Browsers slow down the timers of a hidden tab, but not those of its workers. Ticks are requested one by one, so none pile up. */
const TIMER = URL.createObjectURL(new Blob(['onmessage = ({ data }) => setTimeout(() => postMessage(0), data)'], { type: 'text/javascript' }));
const FRAME_RATES = { detail: 15, motion: 30 } as const;

export abstract class CanvasVideo {
  readonly canvas: HTMLCanvasElement;
  track: MediaStreamTrack;
  /** Called when the track was stopped elsewhere. */
  ended = (): void => this.close();
  protected readonly context: CanvasRenderingContext2D;
  /** Interval at which `paint` is called, milliseconds. */
  protected frameMs = STILL_FRAME_MS;
  private readonly timer = new Worker(TIMER);
  private isSuspended = false;

  constructor(
    { width, height }: Size,
    private readonly content: keyof typeof FRAME_RATES,
  ) {
    // Encoders need even numbers.
    const even = (side: number): number => Math.max(16, side - (side % 2));
    this.canvas = Object.assign(document.createElement('canvas'), { width: even(width), height: even(height) });
    this.context = this.canvas.getContext('2d', { alpha: false }) as CanvasRenderingContext2D;
    this.track = this.capture();
    this.timer.onmessage = () => {
      this.timer.postMessage(this.frameMs);
      if (this.isSuspended) return;
      if (this.track.readyState === 'ended') this.ended();
      else this.paint();
    };
    this.timer.postMessage(0);
  }

  abstract paint(): void;

  /** Stops the track, and keeps the picture for `restart`. */
  suspend(): void {
    this.isSuspended = true;
    this.track.stop();
  }

  /** Continues with a new track. */
  restart(): void {
    this.track = this.capture();
    this.isSuspended = false;
  }

  close(): void {
    this.timer.onmessage = null;
    this.timer.terminate();
    this.track.stop();
  }

  private capture(): MediaStreamTrack {
    const track = this.canvas.captureStream(FRAME_RATES[this.content]).getVideoTracks()[0] as MediaStreamTrack;
    track.contentHint = this.content;
    return track;
  }
}
