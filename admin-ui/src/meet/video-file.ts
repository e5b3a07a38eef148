// A video file of the user as a video and an audio track. The element's own `captureStream` is missing in Safari, sends no frames
// during a pause, and ends with the file.
import { CanvasVideo, STILL_FRAME_MS } from './canvas-video';
import { withinPixels } from './core/presented-picture';
import { canChooseSpeaker } from './devices';

/** Largest picture. Many laptops cannot encode more at 30 frames a second beside a camera. */
const PIXELS_MAX = 1280 * 720;
/** Slightly less than a frame lasts, because timers are late; milliseconds. */
const FRAME_MS = 30;

export class VideoFile extends CanvasVideo {
  readonly kind = 'video';
  readonly sound: MediaStreamTrack;
  private readonly audio = new AudioContext();
  /** Plays the sound for the presenter. */
  private readonly monitor = new Audio();

  private constructor(
    readonly name: string,
    readonly element: HTMLVideoElement,
  ) {
    super(withinPixels({ width: element.videoWidth, height: element.videoHeight }, PIXELS_MAX), 'motion');
    const output = this.audio.createMediaStreamDestination();
    this.audio.createMediaElementSource(element).connect(output);
    this.monitor.srcObject = output.stream;
    // A clone, so that the presenter still hears the video when a host mutes the published track.
    this.sound = (output.stream.getAudioTracks()[0] as MediaStreamTrack).clone();
    this.sound.contentHint = 'music';
  }

  /** Rejects if the browser cannot show the file's picture. */
  static async open(file: File): Promise<VideoFile> {
    const element = Object.assign(document.createElement('video'), { playsInline: true, preload: 'auto', src: URL.createObjectURL(file) });
    await new Promise(resolve => Object.assign(element, { onloadedmetadata: resolve, onerror: resolve }));
    if (element.videoWidth > 0 && !element.error) return new VideoFile(file.name, element);
    unload(element);
    throw new Error(`${file.name} has no playable picture`);
  }

  /** If the browser demands a click first, the video stays paused. */
  play(): void {
    Promise.all([this.audio.resume(), this.element.play(), this.monitor.play()]).catch(() => this.element.pause());
  }

  useSpeaker(id: string | undefined): void {
    if (canChooseSpeaker()) this.monitor.setSinkId(id && id !== 'default' ? id : '').catch(error => console.warn('selecting the speaker', error));
  }

  paint(): void {
    this.frameMs = this.element.paused ? STILL_FRAME_MS : FRAME_MS;
    this.context.drawImage(this.element, 0, 0, this.canvas.width, this.canvas.height);
  }

  override close(): void {
    super.close();
    this.sound.stop();
    this.monitor.srcObject = null;
    unload(this.element);
    this.audio.close().catch(() => undefined);
  }
}

function unload(element: HTMLVideoElement): void {
  URL.revokeObjectURL(element.src);
  element.removeAttribute('src');
  element.load();
}
