// Chromium and Firefox present the whiteboard and play a video file from a hidden tab. The recording shows what another participant drew.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { WITH_TAB } from '../../lib/hidden_tab.mjs';
import { clickButton, inMeeting, joinMeeting, openActivity } from '../../lib/meeting.mjs';
import { needFirefox } from '../../lib/needs.mjs';
import { awaitSlide, BLUE, drawAcross, GREEN, shareOfColour } from '../../lib/pdf.mjs';
import { awaitTone, GREEN_FROM, TONE_HZ, videoFile } from '../../lib/video_file.mjs';

const COMPOSED_MS = 200_000;
/** Excalidraw's red pen, and the least share of the picture that a line has. */
const PEN = [224, 49, 49];
const LINE = 0.0005;

/** Firefox's pages have no locators. */
function press(page, selector, text = '') {
  const click = ([selector, text]) => {
    const button = [...document.querySelectorAll(`${selector}:enabled`)].find(({ textContent }) => textContent.includes(text));
    button?.click();
    return button !== undefined;
  };
  return until(`${selector} is pressed`, () => page.evaluate(click, [selector, text]));
}

/** Waits for further frames of Ada's screen, and returns their number per second. */
async function awaitFrames(page, count) {
  const read = () =>
    page.evaluate(() => window.starling.room.getParticipantByIdentity('ada').getTrackPublication('screen_share').track.getReceiverStats());
  const first = await read();
  await until(`${count} more frames`, async () => (await read()).framesDecoded >= first.framesDecoded + count);
  return (1000 * count) / ((await read()).timestamp - first.timestamp);
}

async function presentWhiteboard(ada, bob, hide) {
  for (const selector of ['[data-control=activities]', '[data-item=whiteboard]']) await press(ada, selector);
  await until('the whiteboard is open', () => ada.evaluate(() => document.querySelector('canvas.static') !== null));
  await press(ada, '.whiteboard header button', 'Present');
  await awaitSlide(bob, [255, 255, 255], 0.99);
  await hide();
  await until('the tab is hidden', () => ada.evaluate(() => document.hidden));
  await openActivity(bob, 'whiteboard');
  await bob.locator('label:has([data-testid=toolbar-freedraw])').click();
  await bob.click('[data-testid="color-top-pick-#e03131"]');
  await bob.click('label[title="Extra bold"]');
  await drawAcross(bob, 'canvas.interactive');
  await clickButton(bob, 'Close whiteboard');
  await awaitSlide(bob, PEN, LINE);
  await bob.click('[data-control=record]');
  await bob.click('[data-control=start-recording]');
  await bob.locator('.recorded[data-recording=on]').waitFor();
  await awaitFrames(bob, 20);
  await bob.click('[data-control=record]');
  await bob.locator('.recorded').waitFor({ state: 'hidden' });
  await press(ada, '[aria-label="Close whiteboard"]');
  await bob.locator('.tile[data-kind=screen]').waitFor({ state: 'detached' });
}

async function playFile(ada, bob, hide) {
  await ada.evaluate(base64 => {
    HTMLInputElement.prototype.click = function () {
      const transfer = new DataTransfer();
      transfer.items.add(new File([Uint8Array.fromBase64(base64)], 'film.webm'));
      this.files = transfer.files;
      this.dispatchEvent(new Event('change'));
    };
  }, videoFile().toString('base64'));
  for (const selector of ['[data-control=activities]', '[data-item=video]']) await press(ada, selector);
  await awaitSlide(bob, BLUE, 0.9);
  await until('the controls are shown', () => ada.evaluate(() => document.querySelector('.playback input') !== null));
  // Browsers may stop decoding a video that has been hidden for ten seconds.
  await ada.evaluate(
    value => Object.assign(document.querySelector('.playback input'), { value }).dispatchEvent(new Event('input', { bubbles: true })),
    GREEN_FROM - 15,
  );
  await hide();
  await until('the tab is hidden', () => ada.evaluate(() => document.hidden));
  await awaitTone(bob, TONE_HZ);
  await awaitSlide(bob, GREEN, 0.9);
  const rate = await awaitFrames(bob, 60);
  assert.ok(rate > 8, `${rate} frames a second`);
}

async function checkRecording(stage, bob) {
  await bob.click('[data-control=leave]');
  const { page } = await stage.open(await bob.locator('[data-recording=ready]').getAttribute('href', { timeout: COMPOSED_MS }));
  await page.waitForFunction(() => document.querySelector('video')?.duration > 1);
  await page.locator('video').evaluate(video => {
    video.currentTime = video.duration - 1;
  });
  await until('the recording shows the line', async () => (await page.evaluate(shareOfColour, ['video', PEN, 45])) > LINE);
  assert.ok((await page.evaluate(shareOfColour, ['video', [255, 255, 255], 20])) > 0.2, 'the recording shows the board');
  await stage.screenshot(page, 'meet-whiteboard-recording');
}

test.use({ ownNode: [] });

forEachMode(Object.keys(WITH_TAB), () => {
  test('the whiteboard and a video file are presented from a hidden tab', async ({ stage }) => {
    if (stage.mode === 'firefox') needFirefox();
    const { node } = stage;
    const bob = await joinMeeting(stage, node, 'Bob', { mic: '0', video: { roomRecord: true } });
    await inMeeting(bob);
    const url = `${node.url}/meet?autojoin=1&cam=0&mic=0&token=${stage.token('ada')}`;
    for (const present of [presentWhiteboard, playFile]) await WITH_TAB[stage.mode](url, (ada, hide) => present(ada, bob, hide));
    await checkRecording(stage, bob);
  });
});
