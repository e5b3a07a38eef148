// Noise suppression for the user's microphone, as a setting.
import type { LocalAudioTrack } from 'livekit-client';
import { recall, remember } from '../shared/store';

export class NoiseSuppression {
  /** Called when it has been turned off because it failed or the machine is too slow. */
  ended: (problem: 'noiseFailed' | 'noiseSlow') => void = () => undefined;
  private on = $state(recall('noise') === 'on');
  private track: LocalAudioTrack | undefined;
  private changes: Promise<void> = Promise.resolve();

  readonly isAvailable = 'AudioWorkletNode' in globalThis;

  get isOn(): boolean {
    return this.on;
  }

  /** Applies the setting to a published track. */
  use(track: LocalAudioTrack): void {
    this.track = track;
    void this.update();
  }

  set(on: boolean): Promise<void> {
    this.on = on;
    remember('noise', on ? 'on' : 'off');
    return this.update();
  }

  private update(): Promise<void> {
    this.changes = this.changes
      .then(() => this.apply())
      .catch((error: unknown) => {
        console.warn('noise suppression', error);
        this.end('noiseFailed');
      });
    return this.changes;
  }

  private async apply(): Promise<void> {
    const { track } = this;
    if (!track || track.isStopped || (track.getProcessor() !== undefined) === this.on) return;
    if (!this.on) return track.stopProcessor();
    const { createNoiseProcessor } = await import('./noise-processor');
    const processor = await createNoiseProcessor(() => this.end('noiseSlow'));
    if (!this.on || track.isStopped) return processor.destroy();
    await track.setProcessor(processor);
  }

  private end(problem: 'noiseFailed' | 'noiseSlow'): void {
    if (!this.on) return;
    void this.set(false);
    this.ended(problem);
  }
}

export const noiseSuppression = new NoiseSuppression();
