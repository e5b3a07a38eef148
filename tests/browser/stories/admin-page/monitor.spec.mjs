// The admin page of a monitor, in a tab that a viewer has used before.
import assert from 'node:assert/strict';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { awaitMembers, openWebSocket, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { accessToken } from '../../lib/token.mjs';

const ROOM = 'planted room';
// In development mode, requests from this machine need no login.
const FLAGS = [
  ['--set', 'development=false'],
  ['--bind', '127.0.0.1'],
  ['--keys', 'devkey: secret'],
  ['--set', "rtc.ips.includes=['127.0.0.0/8']"],
  ['--set', 'cluster.bind=127.0.0.1'],
].flat();

const tokenOf = role => accessToken({ video: { roomJoin: false }, claims: { admin: role } });

async function logIn(page, role) {
  await page.getByRole('button', { name: 'Use a token' }).click();
  await page.getByLabel('Access token').fill(tokenOf(role));
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.locator('.source[data-phase=live]').waitFor();
}

test('the admin page shows a monitor load and health, and no names', async ({ stage }) => {
  await withCluster(['one', 'two'], FLAGS, async nodes => {
    await awaitMembers(nodes, tokenOf('viewer'));
    const holder = await openWebSocket(nodes[0], accessToken({ room: ROOM, identity: 'planted person' }));
    try {
      const { page, lines } = await stage.open(`${nodes[0].url}/admin/`, { viewport: { width: 1280, height: 720 } });
      await logIn(page, 'viewer');
      await page.getByRole('link', { name: ROOM }).waitFor();
      await page.getByRole('button', { name: 'Log out' }).click();
      await logIn(page, 'monitor');

      const refused = [];
      page.on('response', response => response.status() >= 400 && refused.push(`${response.status()} ${response.url()}`));
      const check = async name => {
        await stage.screenshot(page, `monitor-${name}`);
        assert.doesNotMatch(await page.content(), /planted/, name);
        assert.deepEqual(await accessibilityProblems(page), [], name);
      };
      assert.deepEqual(await page.locator('nav a').allTextContents(), ['Topology', 'Scaling', 'Timeline']);
      assert.equal(await page.locator('.cell').textContent(), '1');
      await page.getByText(/^Loads are (un)?even/).waitFor();
      assert.equal(await page.getByRole('button', { name: 'Rebalance…' }).count(), 0);
      await check('topology');
      await page.locator('.box:has(.cell) h3 a').click();
      await page.getByRole('cell', { name: 'Room 1' }).waitFor();
      await check('node');
      await page.getByRole('link', { name: 'Scaling' }).click();
      await page.getByText('This node has no scaling policy').waitFor();
      await page.getByRole('link', { name: 'Timeline' }).click();
      await page.locator('.events li').first().waitFor();
      await check('timeline');
      await page.keyboard.press('/');
      assert.deepEqual(await page.getByRole('option').locator('b').allTextContents(), ['one', 'two']);
      await page.goto(`${nodes[0].url}/admin/recordings`);
      await page.getByText('Monitors see only load and health').waitFor();
      assert.deepEqual([...refused, ...lines.filter(line => /pageerror/.test(line))], []);

      // A logout in another tab ends this page too.
      await page.locator('.source[data-phase=live]').waitFor();
      await page.request.delete(`${nodes[0].url}/admin/api/v1/session`);
      await page.getByRole('button', { name: 'Log in' }).waitFor();
    } finally {
      holder.terminate();
    }
  });
});
