// Captions: what participants say, as text. Interim results are replaced until the final one.
import type { CaptionState } from '../../api/room';

/** A sentence, or the part of it that is known so far. */
export interface Segment {
  readonly id: string;
  /** Identity of the participant who speaks. */
  readonly identity: string;
  readonly name: string;
  /** Empty if the segment has turned out to be none. */
  readonly text: string;
  readonly final: boolean;
}

export interface Caption extends Segment {
  /** Time of the last change, milliseconds. */
  readonly at: number;
}

export const NO_SERVICE: CaptionState = { available: false, active: false, failing: false, language: '' };

/** Captions on screen at once. */
export const CAPTIONS_MAX = 3;
/** Time on screen after the last change, milliseconds: enough to read a long sentence. */
export const CAPTION_LIFE = 7000;

export function addCaption(shown: readonly Caption[], segment: Segment, now: number): readonly Caption[] {
  const isSame = ({ id, identity }: Caption): boolean => id === segment.id && identity === segment.identity;
  const old = shown.find(isSame);
  // Interim results may arrive after the final one, because each is a stream of its own.
  if (old?.final && !segment.final) return shown;
  if (!segment.text.trim()) return old ? shown.filter((caption) => caption !== old) : shown;
  const caption = { ...segment, at: now };
  return old ? shown.map((each) => (each === old ? caption : each)) : [...shown, caption].slice(-CAPTIONS_MAX);
}

export function expireCaptions(shown: readonly Caption[], now: number): readonly Caption[] {
  const alive = shown.filter(({ at }) => now - at < CAPTION_LIFE);
  return alive.length === shown.length ? shown : alive;
}
