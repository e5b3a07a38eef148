// Shared notes and whiteboard: two people write and draw while the node with the room dies, and a third one joins late elsewhere.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { until } from '../../lib/check.mjs';
import { getAdmin } from '../../lib/cluster.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { ROOM_MODES, withMeeting } from '../../lib/meeting.mjs';

const WORDS = 30;

const open = async (page, activity) => {
  await page.click('[data-control=activities]');
  await page.click(`[data-item=${activity}]`);
};

const notes = page => page.getByLabel('Shared notes').inputValue();

/** Draws a line with the pencil, in steps that take `ms` together. */
async function draw(page, from, to, ms = 0) {
  const canvas = await page.locator('.whiteboard canvas.interactive').boundingBox();
  const at = part => [
    canvas.x + canvas.width * (from[0] + (to[0] - from[0]) * part),
    canvas.y + canvas.height * (from[1] + (to[1] - from[1]) * part),
  ];
  await page.mouse.move(...at(0));
  await page.mouse.down();
  for (let step = 1; step <= 20; step += 1) {
    await page.mouse.move(...at(step / 20));
    await page.waitForTimeout(ms / 20);
  }
  await page.mouse.up();
}

/** Number of points of each stroke on the whiteboard, as Excalidraw exports them. */
async function strokes(page) {
  await page.locator('.whiteboard .main-menu-trigger').click();
  await page.getByTestId('json-export-button').click();
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Save to file' }).click()]);
  const chunks = [];
  for await (const chunk of await download.createReadStream()) chunks.push(chunk);
  await page.keyboard.press('Escape');
  return JSON.parse(Buffer.concat(chunks))
    .elements.map(({ type, points }) => `${type} ${points.length}`)
    .sort();
}

forEachMode(ROOM_MODES, () => {
  test('notes and a whiteboard lose nothing when the node of the room dies', async ({ stage }) => {
    const names = ['one', 'two', 'three'];
    await withMeeting(stage, names, [], async nodes => {
      const join = async (name, node, options) => {
        const query = new URLSearchParams({ room: stage.room, name, autojoin: '1', cam: '0', mic: '0' });
        const { page } = await stage.open(`${node.url}/meet?${query}`, options);
        await page.locator('[data-control=leave]').waitFor();
        // Excalidraw would save files with the browser's dialog instead of a download.
        await page.evaluate(() => delete window.showOpenFilePicker);
        return page;
      };
      const [ada, bob] = [await join('Ada', nodes[0]), await join('Bob', nodes[1])];
      await open(ada, 'whiteboard');
      await ada.waitForFunction(() => document.activeElement?.closest('.excalidraw'));
      await ada.keyboard.press('p');
      await Promise.all([bob.getByText('Ada is drawing on the whiteboard').waitFor(), draw(ada, [0.3, 0.4], [0.6, 0.4], 500)]);
      await open(bob, 'notes');
      await until('the notes have loaded', () => bob.getByLabel('Shared notes').isEditable());
      await Promise.all([ada.getByText('Bob is editing the notes').waitFor(), bob.getByLabel('Shared notes').pressSequentially('Agenda: ')]);

      const { host } = (await getAdmin(nodes[1], 'rooms')).rooms.find(({ name }) => name === stage.room);
      const died = nodes[names.indexOf(host)];
      const writing = (async () => {
        for (let word = 1; word <= WORDS; word += 1) await bob.getByLabel('Shared notes').pressSequentially(`w${word} `, { delay: 30 });
      })();
      const drawing = draw(ada, [0.3, 0.6], [0.6, 0.7], 3000);
      await new Promise(resolve => setTimeout(resolve, 1000));
      process.kill(died.pid, 'SIGKILL');
      await Promise.all([writing, drawing]);

      const cem = await join(
        'Cem',
        nodes.find(node => node !== died && node !== nodes[1]),
      );
      await open(cem, 'notes');
      await open(ada, 'notes');
      const expected = `Agenda: ${Array.from({ length: WORDS }, (_, index) => `w${index + 1} `).join('')}`;
      for (const [name, page] of Object.entries({ bob, cem, ada }))
        await until(`${name} sees all words`, async () => (await notes(page)) === expected).catch(async error => {
          error.message += `: ${await notes(page)}`;
          throw error;
        });
      const [saved] = await Promise.all([cem.waitForEvent('download'), cem.getByRole('button', { name: 'Save notes' }).click()]);
      assert.ok((await readFile(await saved.path(), 'utf8')).includes(expected));
      await open(cem, 'whiteboard');
      await cem.locator('.whiteboard canvas.interactive').waitFor();
      await until('Cem sees both strokes', async () => (await strokes(cem)).length === 2);
      assert.deepEqual(await strokes(cem), await strokes(ada));
      await stage.screenshot(cem, 'meet-documents');
      assert.deepEqual(await accessibilityProblems(bob), []);
      assert.deepEqual(await accessibilityProblems(cem), []);
    });
  });
});
