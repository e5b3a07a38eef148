// A guest plays a video file. The host watches it with zoom, in full screen and on a turned phone, and then locks screen sharing.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, DESKTOP, inMeeting, joinMeeting, openActivity, PHONE } from '../../lib/meeting.mjs';
import { awaitSlide, BLUE, drawAcross, GREEN } from '../../lib/pdf.mjs';
import { awaitTone, GREEN_FROM, playVideo, TONE_HZ } from '../../lib/video_file.mjs';

const TILE = '.tile[data-kind=screen]';

async function zoom(page) {
  const video = page.locator(`${TILE} video`);
  const scale = () => video.evaluate(element => element.clientWidth / element.parentElement.clientWidth);
  const awaitScale = wanted => until(`the scale is ${wanted}`, async () => Math.abs((await scale()) - wanted) < 0.02);
  await clickButton(page, 'Zoom in');
  await awaitScale(1.5);
  await page.keyboard.press('+');
  await awaitScale(2.25);
  for (const pan of [() => page.keyboard.press('ArrowLeft'), () => drawAcross(page, TILE)]) {
    const { x } = await video.boundingBox();
    await pan();
    await until('the picture has moved', async () => (await video.boundingBox()).x > x + 50);
  }
  await page.mouse.wheel(0, 200);
  await awaitScale(1.5);
  await page.keyboard.press('0');
  await awaitScale(1);
  const session = await page.context().newCDPSession(page);
  const touch = (type, ...xs) => session.send('Input.dispatchTouchEvent', { type, touchPoints: xs.map((x, id) => ({ id, x, y: 300 })) });
  await touch('touchStart', 400, 500);
  await touch('touchMove', 300, 600);
  await touch('touchEnd');
  await awaitScale(3);
  await page.dblclick(TILE);
  await awaitScale(1);
}

async function fillScreen(page) {
  const awaitWidth = share =>
    until('the tile fills the window', () =>
      page.locator(TILE).evaluate((tile, least) => tile.offsetHeight === innerHeight && tile.offsetWidth >= innerWidth * least, share),
    );
  await clickButton(page, 'Full screen');
  await page.waitForFunction(() => document.fullscreenElement);
  await awaitWidth(1);
  await page.evaluate(() => document.exitFullscreen());
  await inMeeting(page);

  // As on an iPhone.
  await page.evaluate(() => delete Element.prototype.requestFullscreen);
  await page.setViewportSize({ width: PHONE.height, height: PHONE.width });
  await awaitWidth(0.9);
  await clickButton(page, 'Full screen');
  await awaitWidth(1);
  await clickButton(page, 'Exit full screen');
  await page.click('[data-control=view]');
  await page.locator('[data-tile="camera:ada"]').waitFor();
  await page.setViewportSize(DESKTOP);
}

test('a video file plays for everybody, with sound, zoom and full screen', async ({ stage }) => {
  const bob = await joinMeeting(stage, stage.node, 'Bob', { mic: '0', video: { roomAdmin: true } });
  const ada = await joinMeeting(stage, stage.node, 'Ada', { mic: '0' });
  await inMeeting(ada);
  await playVideo(ada, 'plain text');
  await ada.getByText("Your browser can't play film.webm.").waitFor();
  await playVideo(ada);
  await awaitSlide(bob, BLUE, 0.9);
  await awaitTone(bob, TONE_HZ);
  await clickButton(ada, 'Pause');
  await awaitTone(bob, 0);
  await ada.getByRole('slider').fill(String(GREEN_FROM + 1));
  await awaitSlide(bob, GREEN, 0.9);
  await zoom(bob);
  await fillScreen(bob);
  await clickButton(ada, 'Play');
  await awaitTone(bob, TONE_HZ);

  await openActivity(bob, 'locks');
  await clickButton(bob, 'Full screen');
  await bob.getByLabel('Share their screen').uncheck();
  await ada.locator('.presenter').waitFor({ state: 'detached' });
  await bob.waitForFunction(() => window.starling.room.getParticipantByIdentity('ada').trackPublications.size === 0);
  await inMeeting(bob);
  await openActivity(ada, 'video');
  await ada.locator('.toast[data-kind=error]', { hasText: 'The host has turned off screen sharing.' }).waitFor();
  await openActivity(ada, 'whiteboard');
  await clickButton(ada, 'Present');
  assert.equal(await ada.evaluate(() => window.starling.room.localParticipant.trackPublications.size), 0);
});
