// A video file for the meeting page.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { until } from './check.mjs';
import { openActivity, pickFile } from './meeting.mjs';
import { needProgram } from './needs.mjs';
import { BLUE, GREEN } from './pdf.mjs';

export const TONE_HZ = 880;
/** Second at which the picture changes from blue to green. */
export const GREEN_FROM = 60;

/** Two minutes of WebM with a tone. */
export function videoFile() {
  needProgram('ffmpeg');
  const folder = mkdtempSync(path.join(tmpdir(), 'starling-video-'));
  const file = path.join(folder, 'film.webm');
  const scene = colour => `color=0x${Buffer.from(colour).toString('hex')}:s=320x180:r=2:d=${GREEN_FROM}`;
  const graph = `${scene(BLUE)}[a];${scene(GREEN)}[b];[a][b]concat;sine=${TONE_HZ}:r=8000:d=${2 * GREEN_FROM}`;
  try {
    execFileSync('ffmpeg', [
      '-v',
      'error',
      '-filter_complex_threads',
      '1',
      '-filter_complex',
      graph,
      '-c:v',
      'libvpx',
      '-threads',
      '1',
      '-deadline',
      'realtime',
      '-g',
      '4',
      '-c:a',
      'libopus',
      '-compression_level',
      '0',
      '-frame_duration',
      '60',
      file,
    ]);
    return readFileSync(file);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export const playVideo = (page, content = videoFile()) => pickFile(page, () => openActivity(page, 'video'), 'film.webm', 'video/webm', content);

/** Runs in a page: the loudest frequency that it plays of Ada's shared screen, or 0 for silence. */
function loudestFrequency() {
  const { track } = window.starling.room.getParticipantByIdentity('ada').getTrackPublication('screen_share_audio');
  if (!track.analyser) {
    const context = new AudioContext();
    track.analyser = new AnalyserNode(context, { smoothingTimeConstant: 0 });
    context.createMediaStreamSource(track.attachedElements[0].srcObject).connect(track.analyser);
  }
  const levels = new Float32Array(track.analyser.frequencyBinCount);
  track.analyser.getFloatFrequencyData(levels);
  const peak = Math.max(...levels);
  return peak < -50 ? 0 : (levels.indexOf(peak) * track.analyser.context.sampleRate) / track.analyser.fftSize;
}

export const awaitTone = (page, hertz) =>
  until(`the sound has ${hertz} Hz`, async () => Math.abs((await page.evaluate(loudestFrequency)) - hertz) < 30);
