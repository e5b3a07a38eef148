// Measures the level of a microphone in the browser, also while it is muted. The sound goes nowhere else.

/** Samples of one measurement: 85 ms at 48 kHz. */
const SAMPLES = 4096;

export class LevelMeter {
  private readonly context = new AudioContext();
  private readonly analyser = new AnalyserNode(this.context, { fftSize: SAMPLES });
  private readonly samples = new Float32Array(SAMPLES);
  /** Muting disables the original, which then delivers silence. */
  private readonly copy: MediaStreamTrack;

  constructor(readonly track: MediaStreamTrack) {
    this.copy = Object.assign(track.clone(), { enabled: true });
    this.context.createMediaStreamSource(new MediaStream([this.copy])).connect(this.analyser);
  }

  /** The root mean square, 0 to 1; `undefined` while the browser blocks sound. */
  level(): number | undefined {
    if (this.context.state !== 'running') {
      if (navigator.userActivation?.hasBeenActive) void this.context.resume();
      return undefined;
    }
    this.analyser.getFloatTimeDomainData(this.samples);
    return Math.sqrt(this.samples.reduce((sum, sample) => sum + sample * sample, 0) / SAMPLES);
  }

  /** The copy would keep the device open. */
  close(): void {
    this.copy.stop();
    void this.context.close();
  }
}
