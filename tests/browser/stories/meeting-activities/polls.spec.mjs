// A poll of three people. The room's host dies between two votes, and one participant joins late through another node.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { until } from '../../lib/check.mjs';
import { getAdmin } from '../../lib/cluster.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { ROOM_MODES, withMeeting } from '../../lib/meeting.mjs';

const results = page =>
  page.evaluate(() => [...document.querySelectorAll('.poll-option')].map(row => row.querySelector('.poll-votes')?.textContent ?? '').join());

forEachMode(ROOM_MODES, () => {
  test('a poll and its votes outlive the host of the room', async ({ stage }) => {
    const names = ['one', 'two', 'three'];
    await withMeeting(stage, names, [], async nodes => {
      const open = async (node, name) => {
        const query = new URLSearchParams({ room: stage.room, name, autojoin: '1', mic: '0', cam: '0' });
        const { page } = await stage.open(`${node.url}/meet?${query}`, { viewport: { width: 1280, height: 800 }, colorScheme: 'light' });
        await page.locator('[data-control=leave]').waitFor();
        return page;
      };
      const showPolls = async page => {
        await page.keyboard.press('Control+Alt+a');
        await page.locator('[data-item=polls]').click();
      };
      const vote = async (page, option) => {
        await page.getByLabel(option).check();
        await page.getByRole('button', { name: 'Vote', exact: true }).click();
      };
      const ada = await open(nodes[0], 'Ada');
      const { host } = (await getAdmin(nodes[0], 'rooms')).rooms.find(({ name }) => name === stage.room);
      const dying = nodes[names.indexOf(host)];
      const alive = nodes.filter(node => node !== dying);
      const bob = await open(alive[0], 'Bob');

      await showPolls(ada);
      await ada.getByRole('button', { name: 'New poll' }).click();
      await ada.getByLabel('Question').fill('Which day? <b>');
      await ada.getByLabel('Option 1').fill('Monday');
      await ada.getByLabel('Option 2').fill('Friday');
      assert.deepEqual(await accessibilityProblems(ada), []);
      await ada.getByRole('button', { name: 'Launch poll' }).click();
      await bob.getByText('Ada asks: Which day? <b>').waitFor();
      await showPolls(bob);
      await vote(bob, 'Friday');
      await until('Ada sees the vote', async () => (await results(ada)) === '0,1');

      process.kill(dying.pid, 'SIGKILL');
      await vote(ada, 'Monday');
      await until('both votes count', async () => (await results(bob)) === '1,1');
      const cem = await open(alive[1], 'Cem');
      await showPolls(cem);
      assert.equal(await results(cem), ',', 'no results before the own vote');
      await vote(cem, 'Friday');
      await until('all see three votes', async () => (await Promise.all([ada, bob, cem].map(results))).every(each => each === '1,2'));
      await stage.screenshot(ada, 'meet-polls');
      assert.deepEqual(await accessibilityProblems(ada), []);
      await ada.getByRole('button', { name: 'End poll' }).click();
      await cem.locator('.poll-rules', { hasText: 'Ended' }).waitFor();

      await ada.getByRole('button', { name: 'New poll' }).click();
      for (const [label, text] of Object.entries({ Question: 'Drinks?', 'Option 1': 'Tea', 'Option 2': 'Coffee' }))
        await ada.getByLabel(label).fill(text);
      await ada.getByLabel('Anonymous: no one').check();
      await ada.getByRole('button', { name: 'Launch poll' }).click();
      await vote(bob, 'Coffee');
      await ada.getByText('1 person voted').waitFor();
      const [saved] = await Promise.all([ada.waitForEvent('download'), ada.getByRole('button', { name: 'Save poll results' }).click()]);
      const table = await readFile(await saved.path(), 'utf8');
      assert.match(table, /Friday.*Bob/);
      assert.match(table, /Coffee\W+1\W*$/m, 'anonymous votes have no names');
    });
  });
});
