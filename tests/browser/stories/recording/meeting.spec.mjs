// A host records a meeting with a chosen layout. Everybody who is there gets the link, also a participant who joins late through another
// node and has left when the file is ready. The player shows the video.
import assert from 'node:assert/strict';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { sleep, until } from '../../lib/check.mjs';
import { awaitMembers, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needProgram } from '../../lib/needs.mjs';
import { awaitPoster } from '../../lib/poster.mjs';

const RECORDED_MS = 3_000; // composing needs several times as long on a busy machine
const COMPOSED_MS = 200_000;

test.beforeEach(() => needProgram('ffmpeg'));

test('participants watch the recording of their meeting', async ({ stage }) => {
  await withCluster(['one', 'two'], [], async nodes => {
    await awaitMembers(nodes);
    const open = async (node, name, query) => {
      const { page } = await stage.open(`${nodes[node].url}/meet?${new URLSearchParams({ room: stage.room, name, ...query })}`);
      await page.locator(query.autojoin ? '[data-control=leave]' : 'button[type=submit]').waitFor();
      return page;
    };
    const problems = [];
    const check = async (page, what) => problems.push(...(await accessibilityProblems(page)).map(fault => `${what}: ${fault}`));
    const ada = await open(0, 'Ada Lovelace', { autojoin: '1' });
    const bob = await open(0, 'محمد', { autojoin: '1', cam: '0' });
    const cem = await open(1, 'Cem', { cam: '0' });

    await ada.click('[data-control=record]');
    await ada.getByRole('combobox', { name: 'Layout' }).selectOption('speaker');
    await ada.getByRole('dialog').getByText('The whiteboard appears only while someone presents it').waitFor();
    await check(ada, 'dialog');
    await stage.screenshot(ada, 'meet-record');
    await ada.check('[name=share]');
    await ada.click('[data-control=start-recording]');
    await ada.getByText('The recording will be available here').first().waitFor();
    for (const page of [ada, bob]) await page.getByText('Recording', { exact: true }).first().waitFor();

    await cem.getByRole('button', { name: 'Join', exact: true }).click();
    await until('the late participant has the link', () => cem.evaluate(() => sessionStorage.getItem('starling.recordings')?.includes('/r/EG_')));
    await sleep(RECORDED_MS);
    await ada.click('[data-control=record]');
    await cem.click('[data-control=leave]');
    await cem.getByText('Watch recording').waitFor();
    await check(cem, 'farewell');
    await stage.screenshot(cem, 'meet-farewell-recording');
    await ada.getByText('Recording', { exact: true }).first().waitFor({ state: 'hidden' });

    const link = cem.locator('[data-recording=ready]');
    await link.waitFor({ timeout: COMPOSED_MS });
    await bob.getByText('The recording is ready').first().waitFor();
    const { page: player } = await stage.open(await link.getAttribute('href'));
    await player.getByText(`Recording of ${stage.room}`).first().waitFor();
    await awaitPoster(stage, player, 'meet-poster', colour => Math.max(...colour) > 64);
    const video = player.locator('video');
    await until('the video has pictures', () => video.evaluate(element => element.videoWidth === 1280 && element.duration > 2));
    await video.evaluate(async element => {
      element.currentTime = element.duration - 1;
      await new Promise(resolve => element.addEventListener('seeked', resolve, { once: true }));
    });
    await check(player, 'player');
    await stage.screenshot(player, 'meet-player');
    assert.deepEqual(problems, []);

    const stranger = new URL(player.url());
    stranger.pathname = stranger.pathname.replace(/.$/, last => (last === 'A' ? 'B' : 'A'));
    await player.goto(String(stranger));
    await player.getByText('This link is no longer valid').waitFor();
  });
});
