// Short sounds for events that people miss while they look elsewhere.
import { recall, remember } from '../shared/store';

/** Frequencies of the notes, hertz. */
const MELODIES = { knock: [392, 392, 523], hand: [587, 784], message: [880], recording: [523, 659, 784], closing: [784, 587] } as const;
const NOTE_S = 0.13;
const VOLUME = 0.12;
/** Shortest time between two sounds of one kind, milliseconds: a class raises its hands together. */
const PAUSE_MS = 4000;

type Sound = keyof typeof MELODIES;

let context: AudioContext | undefined;
let isOn = $state(recall('sounds') !== 'off');
const playedAt = new Map<Sound, number>();

export const areSoundsOn = (): boolean => isOn;

export function setSounds(on: boolean): void {
  isOn = on;
  remember('sounds', on ? 'on' : 'off');
}

export function playSound(sound: Sound): void {
  // Without a click on the page, the browser would hold the sound back and play it late.
  if (!isOn || navigator.userActivation?.hasBeenActive === false || Date.now() - (playedAt.get(sound) ?? 0) < PAUSE_MS) return;
  playedAt.set(sound, Date.now());
  context ??= new AudioContext();
  for (const [index, frequency] of MELODIES[sound].entries()) {
    const start = context.currentTime + index * NOTE_S;
    const note = new OscillatorNode(context, { frequency });
    const volume = new GainNode(context, { gain: 0 });
    volume.gain.setTargetAtTime(VOLUME, start, 0.005);
    volume.gain.setTargetAtTime(0, start + 0.03, 0.05);
    note.connect(volume).connect(context.destination);
    note.start(start);
    note.stop(start + 3 * NOTE_S);
  }
}
