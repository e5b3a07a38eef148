// The meeting page subscribes to the cameras that it shows, so that their number in the room does not matter.
import { watchClass } from '../../lib/cameras.mjs';
import { PATIENCE_MS, until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';

const PEOPLE = 300;
/** Pages of tiles after which some cameras are unsubscribed again. */
const PAGES = 4;

/** Decoded frames of the other people's tiles, by tile. */
const frames = page =>
  page.evaluate(() => {
    const tiles = [...document.querySelectorAll('.tile:not(.own)')];
    return tiles.map(tile => [tile.dataset.tile, tile.querySelector('video').getVideoPlaybackQuality().totalVideoFrames]);
  });

async function awaitTilesMoving(page, when) {
  const before = new Map(await frames(page));
  const allMove = tiles => tiles.length >= 8 && tiles.every(([tile, count]) => count > (before.get(tile) ?? 0) + 5);
  await until(`every tile moves ${when}`, async () => allMove(await frames(page)), PATIENCE_MS, 500);
}

test('the meeting page shows a class of 300 cameras, also after a move and a killed host', { tag: '@timed' }, async ({ stage }) => {
  await watchClass(stage.room, { people: PEOPLE, microphones: 10 }, async node => {
    const query = new URLSearchParams({ room: stage.room, name: 'Ada', autojoin: '1', cam: '0' });
    const { page } = await stage.open(`${node.url}/meet?${query}`);
    await page.getByText(`${PEOPLE + 1} people`).waitFor();
    return async when => {
      await awaitTilesMoving(page, when);
      for (let turned = 1; turned <= PAGES; turned += 1) {
        await page.getByRole('button', { name: 'Next page' }).click();
        await awaitTilesMoving(page, `${when}, ${turned} pages on`);
      }
      await stage.screenshot(page, 'many-cameras');
    };
  });
});
