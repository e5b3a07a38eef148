// The dialogs "Stream from OBS" and "Go live" with a watch page. ffmpeg stands in for OBS.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { confirmed, inMeeting, joinMeeting, lookAt, openActivity } from '../../lib/meeting.mjs';
import { needProgram } from '../../lib/needs.mjs';

const SENDER =
  '-v error -re -f lavfi -i testsrc2=s=320x180:r=15 -t 60 -c:v libx264 -preset ultrafast -tune zerolatency -pix_fmt yuv420p -g 15 -f flv';

/** The value of a field, once it has one other than `before`. */
const newValue = (page, name, before = '') =>
  until(`a value in ${name}`, async () => {
    const value = await page.locator(`[name=${name}]`).inputValue();
    return value !== before && value;
  });

async function streamFromObs(stage, page) {
  await openActivity(page, 'obs');
  const key = await newValue(page, 'obs-key');
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.click('[data-copy=obs-key]');
  await until('the key is copied', async () => (await page.evaluate(() => navigator.clipboard.readText())) === key);
  const problems = await lookAt(stage, page, 'obs');
  const ffmpeg = spawn('ffmpeg', [...SENDER.split(' '), `${await newValue(page, 'obs-server')}/${key}`], { stdio: 'ignore' });
  try {
    await page.keyboard.press('Escape');
    await until('the stream is on the stage', () =>
      page.evaluate(() => [...document.querySelectorAll('video')].some(video => video.videoHeight === 180)),
    );
    await openActivity(page, 'obs');
    await page.getByText('OBS is connected.').waitFor();
    assert.equal(await newValue(page, 'obs-key'), key, 'the ingress is reused');
    await page.getByLabel('Protocol').selectOption('WHIP_INPUT');
    const token = await newValue(page, 'obs-token');
    await page.click('[data-control=reset-key]');
    await page.locator('dialog[open] .primary.danger').click();
    await newValue(page, 'obs-token', token);
    await until('the old key is withdrawn', () => ffmpeg.exitCode !== null);
  } finally {
    ffmpeg.kill('SIGKILL');
  }
  await page.keyboard.press('Escape');
  return problems;
}

async function watchPage(stage, page) {
  await openActivity(page, 'live');
  await page.getByLabel('Stream to').selectOption('watch');
  await page.click('[data-control=start-stream]');
  const viewer = (await stage.open(await newValue(page, 'watch-link'))).page;
  await until('the watch page plays', () => viewer.evaluate(() => document.querySelector('video')?.videoHeight === 720));
  await page.emulateMedia({ colorScheme: 'dark' });
  const problems = await lookAt(stage, page, 'watch-link');
  await confirmed(page, 'stop-stream');
  return problems;
}

test.beforeEach(() => needProgram('ffmpeg'));

test('a host gets the key for OBS and the link to a watch page', async ({ stage }) => {
  const page = await joinMeeting(stage, stage.node, 'Ada', { video: { roomAdmin: true, roomRecord: true, onlyRoom: true }, mic: '0' });
  await inMeeting(page);
  assert.deepEqual([...(await streamFromObs(stage, page)), ...(await watchPage(stage, page))], []);
});
