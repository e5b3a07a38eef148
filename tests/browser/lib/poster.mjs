// The picture that the player of a recording shows before it plays.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { until } from './check.mjs';
import { DESKTOP, PHONE } from './meeting.mjs';

/** The mean colour of the upper middle of the player, where it has no controls, as it is on the screen. */
async function shownColour(video) {
  const options = '-v error -i - -vf crop=iw/4:ih/4:iw/4:ih/8,scale=1:1:flags=area -f rawvideo -pix_fmt rgb24 -';
  return [...execFileSync('ffmpeg', options.split(' '), { input: await video.screenshot() })];
}

/** Opens the page's player anew on a desktop and on a phone, and waits until `isExpected` accepts its colour. */
export async function awaitPoster(stage, page, name, isExpected) {
  const video = page.locator('video');
  for (const [device, viewport] of Object.entries({ phone: PHONE, desktop: DESKTOP })) {
    await page.setViewportSize(viewport);
    await page.reload();
    await until(`the player shows its poster on a ${device}`, async () => {
      const colour = await shownColour(video);
      if (isExpected(colour) && (await video.getAttribute('poster'))) return true;
      throw new Error(`rgb(${colour})`);
    });
    assert.deepEqual(await video.evaluate(({ paused, currentTime }) => ({ paused, currentTime })), { paused: true, currentTime: 0 });
    await stage.screenshot(page, `${name}-${device}`);
  }
}
