// Composed videos play and seek in Chromium and Firefox: slides, which have few frames, between scenes with a camera, and the logs
// of all released versions.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { sleep, until } from '../../lib/check.mjs';
import { egress } from '../../lib/egress.mjs';
import { Firefox } from '../../lib/firefox.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needFirefox, needProgram } from '../../lib/needs.mjs';
import { BINARY } from '../../lib/node.mjs';
import { PageServer } from '../../lib/page_server.mjs';

const RELEASED = path.resolve(import.meta.dirname, '../../../released');
const SLIDES = 7;
const SLIDE_S = 6;
const CAMERA_SLIDE = 2;
const COMPOSED_MS = 180_000;

/** Shares a screen with two frames per second. The three channels of its color are the bits of the slide's number, counted from 1. */
const present = async me => {
  const canvas = Object.assign(document.createElement('canvas'), { width: 640, height: 360 });
  const picture = canvas.getContext('2d');
  me.slide = 0;
  setInterval(() => {
    picture.fillStyle = `rgb(${[1, 2, 4].map(bit => ((me.slide + 1) & bit ? 255 : 0))})`;
    picture.fillRect(0, 0, 640, 360);
  }, 500);
  await me.room.localParticipant.publishTrack(canvas.captureStream().getVideoTracks()[0], { source: 'screen_share', simulcast: false });
};

/** Seeks to each share of a video's length and plays half a second. Returns its length, and the slide at each position. */
const watch = async ({ url, shares }) => {
  const src = URL.createObjectURL(await (await fetch(url)).blob());
  const video = Object.assign(document.createElement('video'), { src, muted: true });
  document.body.append(video);
  const event = name =>
    new Promise((resolve, reject) => {
      video.addEventListener(name, resolve, { once: true });
      video.addEventListener('error', () => reject(new Error(`${url}: ${video.error.message}`)), { once: true });
    });
  await event('loadeddata');

  const picture = Object.assign(document.createElement('canvas'), { width: 16, height: 9 }).getContext('2d');
  const slides = [];
  for (const share of shares) {
    const seeked = event('seeked');
    video.currentTime = video.duration * share;
    await seeked;
    await video.play();
    while (video.currentTime < video.duration * share + 0.5) await event('timeupdate');
    video.pause();
    picture.drawImage(video, 0, 0, 16, 9);
    const [red, green, blue] = picture.getImageData(5, 4, 1, 1).data.map(level => level >> 7);
    slides.push(red + 2 * green + 4 * blue - 1);
  }

  const ended = event('ended');
  video.currentTime = video.duration - 0.5;
  await video.play();
  await ended;
  video.remove();
  return { duration: video.duration, slides };
};

async function recordSlides(stage, file) {
  const ada = await stage.join('ada');
  await ada.do(present);
  await ada.do(me => me.publishTone(440, 0.3));
  const request = { room_name: stage.room, layout: 'speaker', advanced: { width: 640, height: 360 } };
  const { answer, headers } = await egress(stage.node, 'StartRoomCompositeEgress', request);
  const { egress_id } = answer;

  const started = Date.now();
  for (let slide = 1; slide <= SLIDES; slide++) {
    await sleep(started + slide * SLIDE_S * 1000 - Date.now());
    await ada.do((me, number) => Object.assign(me, { slide: number }).slide, Math.min(slide, SLIDES - 1));
    if (slide === CAMERA_SLIDE) await ada.do(me => me.publishCamera({ width: 320, height: 180 }));
    if (slide === CAMERA_SLIDE + 1) await ada.do(me => me.publication(null, 'camera').mute().then(Boolean));
  }

  await egress(stage.node, 'StopEgress', { egress_id });
  const isComplete = async () => (await egress(stage.node, 'ListEgress', { egress_id })).answer.items[0].status === 'EGRESS_COMPLETE';
  await until('the recording is complete', isComplete, COMPOSED_MS);
  const response = await fetch(`${stage.node.url}/recordings/${egress_id}`, { headers });
  writeFileSync(file, Buffer.from(await response.arrayBuffer()));
}

/** Composes each recording of each released version again. Returns the paths of the videos. */
function composeReleased(folder) {
  const releases = readdirSync(RELEASED).filter(name => existsSync(path.join(RELEASED, name, 'data.tar.xz')));
  return releases.flatMap(release => {
    mkdirSync(path.join(folder, release));
    execFileSync('tar', ['-xf', path.join(RELEASED, release, 'data.tar.xz'), '-C', path.join(folder, release)]);
    const recordings = path.join(folder, release, 'data/recordings');
    const ids = readdirSync(recordings).filter(name => name.startsWith('EG_'));
    return ids.map(id =>
      execFileSync(BINARY, ['recording', 'compose', path.join(recordings, id)], { encoding: 'utf8' })
        .trim()
        .split('\n')
        .at(-1),
    );
  });
}

test.use({ mode: 'v1' });

test.beforeEach(() => needProgram('ffmpeg'));

test('slides and released recordings play and seek in Chromium and Firefox', { tag: '@timed' }, async ({ stage }) => {
  needFirefox();
  const folder = mkdtempSync(path.join(tmpdir(), 'starling-playback-'));
  const closing = [() => rmSync(folder, { recursive: true, force: true })];
  try {
    const files = [path.join(folder, 'slides.mp4'), ...composeReleased(folder)];
    await recordSlides(stage, files[0]);
    const server = await PageServer.open(Object.fromEntries(files.map((file, number) => [`/${number}.mp4`, [file, 'video/mp4']])));
    closing.unshift(() => server.close());
    const firefox = await Firefox.open();
    closing.unshift(() => firefox.close());

    const order = [5, 0, 6, 3, 1, 2, 4];
    for (const page of [(await stage.open(server.url)).page, await firefox.page(server.url)]) {
      const { duration, slides } = await page.evaluate(watch, { url: '/0.mp4', shares: order.map(slide => (slide + 0.5) / SLIDES) });
      assert.ok(Math.abs(duration - SLIDES * SLIDE_S) < 1.5, `${duration} s`);
      assert.deepEqual(slides, order);
      for (let number = 1; number < files.length; number++) {
        assert.ok((await page.evaluate(watch, { url: `/${number}.mp4`, shares: [0.5, 0.1] })).duration > 1, files[number]);
      }
    }
  } finally {
    for (const close of closing) await close();
  }
});
