// Notices a user who speaks while muted, and a microphone that is on but delivers no signal.

export type MicrophoneWarning = 'muted' | 'silent';

/** Interval of the observations, milliseconds. */
export const LEVEL_MS = 100;
/** Root mean square from which a moment counts as speech: -34 dBFS. */
const SPEECH_LEVEL = 0.02;
/** Below this level, the signal lacks even the noise of a quiet room: -100 dBFS. */
const SILENCE_LEVEL = 0.000_01;
/** Speech is this many loud moments among the latest ones, so that a cough or a key is none. */
const LOUD_MOMENTS = 10;
const MOMENTS = 20;
/** Time for which the warning outlasts the speech, milliseconds. */
const LINGER_MS = 3000;
/** Silence of a microphone that has never delivered a signal, milliseconds. */
const DEAD_MS = 8000;
/** Silence of one that has. Some headsets deliver exact silence while their user listens. */
const FALLEN_SILENT_MS = 60_000;

export class MicrophoneWarnings {
  private loud: boolean[] = [];
  private spokeAt = Number.NEGATIVE_INFINITY;
  private silentSince: number | undefined;
  private hasWorked = false;

  observe(level: number, isMuted: boolean, now: number): MicrophoneWarning | undefined {
    const isSilent = level < SILENCE_LEVEL;
    this.hasWorked ||= !isSilent;
    this.silentSince = isSilent && !isMuted ? (this.silentSince ?? now) : undefined;
    // The end of a sentence before the user muted does not count.
    this.loud = isMuted ? [...this.loud, level >= SPEECH_LEVEL].slice(-MOMENTS) : [];
    if (!isMuted) this.spokeAt = Number.NEGATIVE_INFINITY;
    if (this.loud.filter(Boolean).length >= LOUD_MOMENTS) this.spokeAt = now;

    if (now - this.spokeAt < LINGER_MS) return 'muted';
    const limit = this.hasWorked ? FALLEN_SILENT_MS : DEAD_MS;
    return this.silentSince !== undefined && now - this.silentSince >= limit ? 'silent' : undefined;
  }
}
