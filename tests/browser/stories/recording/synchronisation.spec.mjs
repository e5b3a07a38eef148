// Participants flash and beep at the same moments, and their node records them. In the composed video, audio and
// video stay in sync and participants stay in step, through mutes, reconnects, layer changes and packet loss. The
// video plays and seeks in a browser.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { sleep, until } from '../../lib/check.mjs';
import { egress } from '../../lib/egress.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needProgram } from '../../lib/needs.mjs';

// For each participant: the delay after each full second, the color of the flash, the pitch of the beep.
const PARTICIPANTS = {
  ada: { phase: 0, color: [255, 0, 0], hz: 700 },
  bob: { phase: 333, color: [0, 255, 0], hz: 1500 },
  cleo: { phase: 667, color: [0, 0, 255], hz: 2900 },
};
const LOSS = 0.02;
const APART_MS = 200; // participants on a busy machine are this late by themselves; the tests of starling-recording allow 40
const STEP_MS = 3_000;
const COMPOSED_MS = 180_000;
const run = promisify(execFile);
const output = async (command, args) => (await run(command, args, { encoding: 'buffer', maxBuffer: 1 << 28 })).stdout;

/** Publishes a canvas that flashes and a tone that sounds for 100 ms of each second, `phase` ms after the second by the wall clock. */
const flashAndBeep = async (me, { phase, color, hz, simulcast }) => {
  const [width, height] = simulcast ? [640, 360] : [320, 180];
  const canvas = Object.assign(document.createElement('canvas'), { width, height });
  document.body.append(canvas);
  const picture = canvas.getContext('2d');
  const audio = new AudioContext({ latencyHint: 'interactive' });
  const volume = new GainNode(audio, { gain: 0 });
  const sound = audio.createMediaStreamDestination();
  const tone = new OscillatorNode(audio, { frequency: hz });
  tone.connect(volume).connect(sound);
  tone.start();
  me.lateness = []; // delays of the flashes and beeps, because timers of a busy browser are late
  let was = false;
  setInterval(() => {
    const late = (Date.now() + 1000 - phase) % 1000;
    const on = late < 100;
    if (on && !was) me.lateness.push(late);
    was = on;
    volume.gain.value = on ? 0.5 : 0;
    picture.fillStyle = on ? `rgb(${color})` : '#222';
    picture.fillRect(0, 0, width, height);
  }, 5);
  const publish = (track, options) => me.room.localParticipant.publishTrack(track, options);
  await publish(canvas.captureStream(30).getVideoTracks()[0], { source: 'camera', simulcast, videoCodec: 'vp8' });
  await publish(sound.stream.getAudioTracks()[0], { source: 'microphone', dtx: !simulcast, red: false });
};

/** Turns the best simulcast layer off or on, which changes the size of the recorded video. */
const setBestLayer = async (me, active) => {
  const { sender } = me.publication(null, 'camera').track;
  const parameters = sender.getParameters();
  parameters.encodings.at(-1).active = active;
  await sender.setParameters(parameters);
};

const setMuted = (me, muted) => Promise.all(['camera', 'microphone'].map(source => me.publication(null, source)[muted ? 'mute' : 'unmute']()));

/** Start times after a pause, milliseconds. */
function onsets(isOn, stepMs) {
  const found = [];
  let last = -Infinity;
  isOn.forEach((on, index) => {
    if (!on) return;
    if ((index - last) * stepMs > 150) found.push(index * stepMs);
    last = index;
  });
  return found;
}

const median = values => [...values].sort((a, b) => a - b)[Math.floor(values.length / 2)];
/** Difference between `at` and `phase` within a second, -500 to 500 ms. */
const since = (at, phase) => ((((at - phase + 500) % 1000) + 1000) % 1000) - 500;

/** Start times of a tone in the video, milliseconds. */
async function beeps(video, hz) {
  const filter = ['-af', `bandpass=frequency=${hz}:width_type=h:width=200`];
  const pcm = await output('ffmpeg', ['-v', 'error', '-i', video, '-vn', '-ac', '1', '-ar', '8000', ...filter, '-f', 's16le', '-']);
  const samples = new Int16Array(pcm.buffer.slice(pcm.byteOffset, pcm.byteOffset + pcm.length));
  const isLoud = Array.from({ length: samples.length / 16 }, (_, index) =>
    samples.subarray(index * 16, index * 16 + 16).some(sample => Math.abs(sample) > 5_000),
  );
  return onsets(isLoud, 2);
}

/** Flashes and beeps of each participant, `phases` ms after each full second; times in the video, milliseconds. */
async function watch(video, phases) {
  const pixels = await output('ffmpeg', ['-v', 'error', '-i', video, '-vf', 'scale=1:1:flags=area,setsar=1,format=rgb24', '-f', 'rawvideo', '-']);
  const frames = Array.from({ length: pixels.length / 3 }, (_, index) => [...pixels.subarray(3 * index, 3 * index + 3)]);
  const beepTimes = await Promise.all(Object.values(PARTICIPANTS).map(({ hz }) => beeps(video, hz)));
  const seen = Object.values(PARTICIPANTS).map((_, channel) =>
    onsets(
      frames.map(frame => frame[channel] - Math.max(...frame.filter((_value, other) => other !== channel)) > 20),
      1000 / 30,
    ),
  );
  const second = median(seen[0].map(at => since(at, seen[0][0]))) + seen[0][0] - phases[0];
  return Object.fromEntries(
    Object.keys(PARTICIPANTS).map((name, index) => {
      const phase = phases[index];
      const flashes = seen[index];
      const late = times => median(times.map(at => since(at, second + phase)));
      return [name, { flashes, beeps: beepTimes[index], late: late(flashes), beepsLate: late(beepTimes[index]) }];
    }),
  );
}

/** Plays a video from several positions, as a viewer who searches it. */
const playAndSeek = async source => {
  const video = Object.assign(document.createElement('video'), { src: source, muted: true });
  document.body.append(video);
  const event = name =>
    new Promise((resolve, reject) => {
      video.addEventListener(name, resolve, { once: true });
      video.addEventListener('error', () => reject(new Error(`${video.error.code}: ${video.error.message}`)), { once: true });
    });
  await event('loadeddata');
  const played = [];
  for (const share of [0.7, 0.2, 0.95, 0]) {
    const target = video.duration * share;
    const seeked = event('seeked');
    video.currentTime = target;
    await seeked;
    await video.play();
    const { mediaTime } = await new Promise(resolve => video.requestVideoFrameCallback((_now, frame) => resolve(frame)));
    video.pause();
    played.push({ target, mediaTime });
  }
  return { duration: video.duration, width: video.videoWidth, played };
};

test.use({ mode: 'v1' });

test.beforeEach(() => needProgram('ffmpeg'));

test('a recording keeps audio and video in sync', { tag: '@timed' }, async ({ stage }) => {
  const { node } = stage;
  const folder = mkdtempSync(path.join(tmpdir(), 'starling-recording-'));
  try {
    const ada = await stage.join('ada');
    const bob = await stage.join('bob');
    await ada.do(flashAndBeep, { ...PARTICIPANTS.ada, simulcast: true });
    await node.impair({ media_in: LOSS });
    const size = { width: 320, height: 180 };
    const {
      answer: { egress_id: id },
    } = await egress(node, 'StartRoomCompositeEgress', { room_name: stage.room, layout: 'grid', advanced: size });
    await sleep(STEP_MS);
    await bob.do(flashAndBeep, PARTICIPANTS.bob);
    const join = async () => {
      const participant = await stage.python('cleo');
      const { phase, color, hz } = PARTICIPANTS.cleo;
      await participant.do('publish_flashes', { phase_ms: phase, color, hz, drift_ppm: 1000 });
      await Promise.all([bob.decodes('cleo'), bob.hears('cleo')]);
      return participant;
    };
    const cleo = await join();
    await sleep(STEP_MS);
    await ada.do(setBestLayer, false);
    await bob.do(setMuted, true);
    await sleep(STEP_MS);
    await cleo.close();
    await sleep(STEP_MS / 2); // the pause is long enough to miss a flash, however fast the new process joins
    await ada.do(setBestLayer, true);
    await bob.do(setMuted, false);
    const again = await join();
    await sleep(1.5 * STEP_MS);
    await egress(node, 'StopEgress', { egress_id: id });
    await node.impair();
    const lateness = [...(await Promise.all([ada, bob].map(one => one.do(me => me.lateness)))), [0]].map(median);
    // Composing has a low priority, and on a slow machine three browsers would use all of the CPU.
    await Promise.all([ada, bob, again].map(one => one.close()));
    const done = await until(
      'the recording is composed',
      async () => {
        const { answer, ...how } = await egress(node, 'ListEgress', { egress_id: id });
        const [info] = answer.items;
        assert.notEqual(info.status, 'EGRESS_FAILED', info.error);
        return info.status === 'EGRESS_COMPLETE' && { location: node.url + info.file_results[0].location, ...how };
      },
      COMPOSED_MS,
    );
    const video = path.join(folder, 'video.mp4');
    writeFileSync(video, Buffer.from(await (await fetch(done.location, { headers: done.headers })).arrayBuffer()));

    const participants = await watch(
      video,
      Object.values(PARTICIPANTS).map(({ phase }, index) => phase + lateness[index]),
    );
    const summary = Object.entries(participants).map(
      ([name, one]) =>
        `${name} ${Math.round(one.beepsLate - one.late)} ms (${one.flashes.length} flashes, ${one.beeps.length} beeps), ${Math.round(one.late)} ms after ada`,
    );
    console.log(`audio after video: ${summary.join('; ')}; timers late by ${lateness} ms`);
    for (const [name, { flashes, beeps, late, beepsLate }] of Object.entries(participants)) {
      const found = `${name}: flashes at ${flashes.map(Math.round)}, beeps at ${beeps}`;
      assert.ok(flashes.length >= 5 && beeps.length >= 5, found);
      assert.ok(Math.abs(late) <= APART_MS && Math.abs(beepsLate - late) <= APART_MS, found);
    }
    // Muted and disconnected participants are missing in the video.
    for (const name of ['bob', 'cleo']) {
      for (const times of [participants[name].flashes, participants[name].beeps]) {
        assert.ok(
          times.some((at, index) => at - times[index - 1] >= 1_900),
          `${name} is missing for a while: ${times.map(Math.round)}`,
        );
      }
    }

    const page = await stage.visit('/meet');
    const { duration, width, played } = await page.evaluate(playAndSeek, `${done.location}?access_token=${done.token}`);
    assert.ok(width === size.width && duration > (4 * STEP_MS) / 1000, `${width} wide, ${duration} s`);
    // A slow browser may present a later frame first; without a seek index it would be seconds off.
    for (const { target, mediaTime } of played) assert.ok(mediaTime > target - 0.1 && mediaTime < target + 1, JSON.stringify(played));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
