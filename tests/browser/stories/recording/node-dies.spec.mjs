// The node of the host dies after a recorded meeting, while it composes the file. A participant who waits on the page after the meeting gets
// the recording from another node.
import { sleep, until } from '../../lib/check.mjs';
import { awaitMembers, getAdmin, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needProgram } from '../../lib/needs.mjs';

const RECORDED_MS = 3_000;
const COMPOSED_MS = 150_000; // the other node waits for 30 seconds before it continues

test.beforeEach(() => needProgram('ffmpeg'));

test('a recording is watched after its node has died', async ({ stage }) => {
  await withCluster(['one', 'two'], [], async nodes => {
    await awaitMembers(nodes);
    const open = async (node, name) => {
      const query = new URLSearchParams({ room: stage.room, name, autojoin: '1', cam: '0' });
      const { page } = await stage.open(`${nodes[node].url}/meet?${query}`);
      await page.locator('[data-control=leave]').waitFor();
      return page;
    };
    const ada = await open(0, 'Ada');
    const bob = await open(1, 'Bob');
    await ada.click('[data-control=record]');
    await ada.getByRole('combobox', { name: 'Layout' }).selectOption('audio-only');
    await ada.check('[name=share]');
    await ada.click('[data-control=start-recording]');
    await until('Bob has the link', () => bob.evaluate(() => sessionStorage.getItem('starling.recordings')?.includes('/r/EG_')));
    await sleep(RECORDED_MS);
    await ada.click('[data-control=record]');
    await bob.click('[data-control=leave]');
    await until('the recording is being composed', async () => {
      const { recordings } = await getAdmin(nodes[1], 'recordings');
      return recordings[0].composers.length > 0 || recordings[0].file;
    });
    process.kill(nodes[0].pid, 'SIGKILL');

    const link = bob.locator('[data-recording=ready]');
    await link.waitFor({ timeout: COMPOSED_MS });
    const { page: player } = await stage.open(await link.getAttribute('href'));
    await until('the recording plays', () => player.locator('video').evaluate(element => element.duration > 2), COMPOSED_MS);
  });
});
