// A sound file for Chromium's fake microphone: hissing noise, and in every other second a voice above it.
import { seededRandom } from './random.mjs';

const RATE = 48_000;
const SECONDS = 8;
/** First three formants of vowels, hertz. */
const VOWELS = [
  [730, 1090, 2440],
  [270, 2290, 3010],
  [570, 840, 2410],
  [530, 1840, 2480],
];

/** A resonance of 80 Hz width. */
function resonator(frequency) {
  const r = Math.exp((-Math.PI * 80) / RATE);
  const [a, b] = [2 * r * Math.cos((2 * Math.PI * frequency) / RATE), -r * r];
  let [last, former] = [0, 0];
  return x => {
    const y = (1 - a - b) * x + a * last + b * former;
    [former, last] = [last, y];
    return y;
  };
}

/** Whether the voice speaks at this time, seconds. */
export const speaks = time => Math.floor(time) % 2 === 1;

/** Samples from -1 to 1. */
export function voiceSamples() {
  const samples = new Float32Array(RATE * SECONDS);
  const random = seededRandom(1);
  let phase = 0;
  let filters = [];
  for (let at = 0; at < samples.length; at += 1) {
    const time = at / RATE;
    const syllable = Math.floor(time * 4);
    if (at % (RATE / 4) === 0) filters = VOWELS[syllable % VOWELS.length].map(resonator);
    // The pitch falls within each syllable, and the throat opens as a saw tooth.
    phase = (phase + (140 - 30 * ((time * 4) % 1)) / RATE) % 1;
    const throat = phase < 0.6 ? phase / 0.6 - 0.5 : -0.5;
    const voice = filters.reduce((sum, filter, index) => sum + filter(throat) / (index + 1), 0);
    const loudness = speaks(time) ? Math.sin(Math.PI * ((time * 4) % 1)) : 0;
    samples[at] = 0.35 * voice * loudness + 0.03 * (2 * random() - 1);
  }
  return samples;
}

/** The samples as a WAV file. */
export function voiceFile() {
  const samples = voiceSamples();
  const file = Buffer.alloc(44 + 2 * samples.length);
  file.write('RIFF', 0);
  file.writeUInt32LE(file.length - 8, 4);
  file.write('WAVEfmt ', 8);
  for (const [offset, value] of [
    [16, 16],
    [24, RATE],
    [28, 2 * RATE],
  ])
    file.writeUInt32LE(value, offset);
  for (const [offset, value] of [
    [20, 1],
    [22, 1],
    [32, 2],
    [34, 16],
  ])
    file.writeUInt16LE(value, offset);
  file.write('data', 36);
  file.writeUInt32LE(2 * samples.length, 40);
  samples.forEach((sample, at) => file.writeInt16LE(Math.round(32_767 * Math.max(-1, Math.min(1, sample))), 44 + 2 * at));
  return file;
}
