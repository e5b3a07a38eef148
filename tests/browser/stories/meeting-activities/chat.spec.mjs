// The chat of the meeting page: somebody who joins late has the messages of before, except private ones, also after the room's host
// has died.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { until } from '../../lib/check.mjs';
import { getAdmin } from '../../lib/cluster.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { actOn, attachFile, ROOM_MODES, say, withMeeting } from '../../lib/meeting.mjs';

const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, colorScheme: 'dark' };

const texts = page => page.locator('.chat-text').allInnerTexts();

/** Joins through a node, and opens the chat. */
async function join(stage, node, name, options) {
  const query = new URLSearchParams({ room: stage.room, name, autojoin: '1', mic: '0', cam: '0' });
  const { page } = await stage.open(`${node.url}/meet?${query}`, options);
  await page.locator('.meeting[data-link=up]').waitFor();
  await page.click('[data-control=chat]');
  return page;
}

async function replyTo(page, text, reply) {
  const row = page.locator('.chat-row', { hasText: text }).first();
  await row.hover();
  await row.locator('.chat-reply').click();
  await say(page, reply);
}

/** Ada and Bob write to everyone, send a file, and write to each other. */
async function talk(ada, bob) {
  await say(ada, 'The agenda');
  await attachFile(ada, 'plan.txt', 'text/plain', 'Plan B');
  await bob.locator('a.chat-file').waitFor();
  await replyTo(bob, 'The agenda', 'Thank you');
  await ada.click('[data-control=people]');
  await actOn(ada, 'Bob', 'Send private message');
  await say(ada, 'Only for Bob');
  await bob.getByText('Private message to you').waitFor();
  await replyTo(bob, 'Only for Bob', 'Only for Ada');
  await ada.getByText('Only for Ada').waitFor();
}

async function checkLate(page) {
  await page.getByText('Thank you').waitFor();
  const shown = await texts(page);
  assert.equal(shown.length, 3, `${shown}`);
  assert.equal(shown[0], 'The agenda');
  assert.match(shown[1], /plan\.txt/);
  assert.match(await page.locator('button.chat-quote').innerText(), /Ada.*The agenda/s);
}

async function killHost(stage, nodes) {
  const { host } = (await getAdmin(nodes[0], 'rooms')).rooms.find(({ name }) => name === stage.room);
  const index = host === 'one' ? 0 : 1;
  process.kill(nodes[index].pid, 'SIGKILL');
  return nodes[1 - index];
}

forEachMode(ROOM_MODES, () => {
  test('late participants have the history of the chat, but no private messages, also after a crash', async ({ stage }) => {
    await withMeeting(stage, ['one', 'two'], [], async nodes => {
      const ada = await join(stage, nodes[0], 'Ada');
      const bob = await join(stage, nodes[1], 'Bob');
      await talk(ada, bob);
      const eve = await join(stage, nodes[1], 'Eve', PHONE);
      await checkLate(eve);
      const [saved] = await Promise.all([eve.waitForEvent('download'), eve.click('a.chat-file')]);
      assert.equal(await readFile(await saved.path(), 'utf8'), 'Plan B');
      const [exported] = await Promise.all([bob.waitForEvent('download'), bob.click('[data-control=save-chat]')]);
      assert.match(await readFile(await exported.path(), 'utf8'), /\[Guest\] Bob\r\n {4}> \[Guest\] Ada: The agenda\r\n {4}Thank you\r\n/);
      await stage.screenshot(bob, 'meet-chat');
      await stage.screenshot(eve, 'meet-chat-phone');
      assert.deepEqual([...(await accessibilityProblems(bob)), ...(await accessibilityProblems(eve))], []);

      const survivor = await killHost(stage, nodes);
      for (const page of [ada, bob, eve]) {
        await until('the page is connected', () => page.locator('.meeting[data-link=up]').count());
      }
      const joe = await join(stage, survivor, 'Joe');
      await checkLate(joe);
      await say(joe, 'Hello all');
      for (const page of [ada, bob, eve]) await page.getByText('Hello all').first().waitFor();
      assert.equal((await texts(ada)).length, 6);
      assert.equal((await texts(eve)).length, 4);
    });
  });
});
