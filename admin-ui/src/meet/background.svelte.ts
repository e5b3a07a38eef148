// The background of the user's camera: blurred, or replaced by a picture.
import type { BackgroundProcessorWrapper, SwitchBackgroundProcessorOptions } from '@livekit/track-processors';
import type { LocalVideoTrack } from 'livekit-client';
import { recall, remember } from '../shared/store';
import { type Background, backgroundOf, coveredPart, PICTURE_SIZE, type PictureName } from './core/backgrounds';
import dusk from './pictures/dusk.svg?url';
import lake from './pictures/lake.svg?url';
import studio from './pictures/studio.svg?url';
import study from './pictures/study.svg?url';

export const PICTURE_URLS: Readonly<Record<PictureName, string>> = { study, studio, lake, dusk };
/** Quality of a stored own picture: about 200 kB, of the 5 MB that the browser stores for the page. */
const JPEG_QUALITY = 0.85;
/** Radius of the blur, pixels of the camera image: text and faces behind the user cannot be recognized. */
const BLUR_RADIUS = 48;

/** `BackgroundFailed` or `BackgroundSlow`, for `deviceProblem`. */
export type BackgroundError = 'BackgroundFailed' | 'BackgroundSlow';

const loadedPictures = new Map<string, Promise<string>>();

/**
 * Loads a picture; returns an address that works as long as the page. The track processor would show the real background if
 * it could not load the picture, also when the camera is turned on again later.
 */
function loadPicture(url: string): Promise<string> {
  const load = async (): Promise<string> => {
    const response = await fetch(url);
    if (!response.ok) throw new Error(`${url}: ${response.status}`);
    return URL.createObjectURL(await response.blob());
  };
  const picture = loadedPictures.get(url) ?? load();
  loadedPictures.set(url, picture);
  picture.catch(() => loadedPictures.delete(url));
  return picture;
}

export class CameraBackground {
  /** Called when the effect has ended because it failed or the machine is too slow. The camera must not show the real background. */
  ended: (error: BackgroundError) => void = () => undefined;
  private own = $state(recall('background.picture'));
  private chosen = $state(backgroundOf(recall('background'), this.own !== undefined));
  /** The user has selected an effect again after it was too slow. */
  private isSlowAccepted = recall('background.slow') === 'accepted';
  private hasBeenSlow = false;
  private track: LocalVideoTrack | undefined;
  /** Changes of the effect, one after the other. */
  private changes: Promise<unknown> = Promise.resolve();

  /** Browsers without these interfaces cannot compute effects. */
  readonly isAvailable = 'OffscreenCanvas' in globalThis && 'VideoFrame' in globalThis;

  /** Leaves out the effect of earlier meetings, where an application forbids effects. Call it before the camera starts. */
  skipStored(): void {
    this.chosen = 'none';
  }

  get choice(): Background {
    return this.chosen;
  }

  /** Address of the user's own picture. */
  get ownPicture(): string | undefined {
    return this.own;
  }

  /** Prepares a new track, which nobody has seen yet. Rejects if the effect is not possible, and turns it off. */
  async prepare(track: LocalVideoTrack): Promise<void> {
    this.track = track;
    await this.update(track);
  }

  /** Whether the effect is ready on a track that is off, so that it can be turned on again. */
  isReadyOn(track: LocalVideoTrack): boolean {
    return (track.getProcessor() !== undefined) === (this.chosen !== 'none');
  }

  /** Selects a background, and shows it if the camera is on. */
  async choose(next: Background): Promise<void> {
    if (next !== 'none' && this.hasBeenSlow) {
      this.isSlowAccepted = true;
      remember('background.slow', 'accepted');
    }
    this.set(next);
    await this.update(this.track).catch(() => this.ended('BackgroundFailed'));
  }

  /** Stores an own picture and selects it. Rejects if the browser cannot read the file. */
  async chooseOwn(file: Blob): Promise<void> {
    const picture = await createImageBitmap(file);
    const canvas = document.createElement('canvas');
    canvas.width = PICTURE_SIZE.width;
    canvas.height = PICTURE_SIZE.height;
    const context = canvas.getContext('2d') as CanvasRenderingContext2D;
    context.fillStyle = '#fff';
    context.fillRect(0, 0, canvas.width, canvas.height);
    context.drawImage(picture, ...coveredPart(picture), 0, 0, canvas.width, canvas.height);
    picture.close();
    this.own = canvas.toDataURL('image/jpeg', JPEG_QUALITY);
    remember('background.picture', this.own);
    await this.choose('own');
  }

  private set(next: Background): void {
    this.chosen = next;
    remember('background', next);
  }

  private update(track: LocalVideoTrack | undefined): Promise<void> {
    const change = this.changes.then(() => this.apply(track));
    this.changes = change.catch(() => undefined);
    return change;
  }

  private async apply(track: LocalVideoTrack | undefined): Promise<void> {
    if (!track || track.isStopped) return;
    const processor = track.getProcessor() as BackgroundProcessorWrapper | undefined;
    const isOff = this.chosen === 'none';
    try {
      const effect = await this.effect();
      if (processor && !isOff) return await processor.switchTo(effect);
      // A camera that is off gets its effect when it is turned on.
      if (track.isMuted || isOff === !processor) return;
      if (isOff) return await track.stopProcessor();
      const { createBackgroundProcessor } = await import('./background-processor');
      await track.setProcessor(await createBackgroundProcessor(effect, () => this.reportSlowness()));
    } catch (error) {
      console.warn('background effect', error);
      this.set('none');
      throw Object.assign(new Error('the background effect failed'), { name: 'BackgroundFailed' satisfies BackgroundError });
    }
  }

  private async effect(): Promise<SwitchBackgroundProcessorOptions> {
    if (this.chosen === 'none') return { mode: 'disabled' };
    if (this.chosen === 'blur') return { mode: 'background-blur', blurRadius: BLUR_RADIUS };
    return { mode: 'virtual-background', imagePath: await loadPicture(this.chosen === 'own' ? (this.own ?? '') : PICTURE_URLS[this.chosen]) };
  }

  private reportSlowness(): void {
    if (this.isSlowAccepted) return;
    this.hasBeenSlow = true;
    this.set('none');
    this.ended('BackgroundSlow');
  }
}

export const cameraBackground = new CameraBackground();
