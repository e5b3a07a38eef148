// The pages below a path: their files, API calls, WebSockets and links.
import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';

const PREFIX = '/web/video';

test.use({ ownNode: ['--set', `path_prefix=${PREFIX}`] });

test('the meeting page and the admin page work below a path', async ({ stage }) => {
  const ada = await stage.visit(`${PREFIX}/meet?cam=0&mic=0&name=Ada&autojoin=1&room=${stage.room}`);
  const bob = await stage.visit(`${PREFIX}/meet?cam=0&mic=0&name=Bob&autojoin=1&room=${stage.room}`);
  for (const page of [ada, bob]) await page.getByText('2 people').waitFor();
  await stage.join('cem', { url: `${stage.node.ws}${PREFIX}` });
  await ada.getByText('3 people').waitFor();

  const admin = await stage.visit(`${PREFIX}/admin/`);
  await admin.locator('.source[data-phase=live]').waitFor();
  await admin.getByRole('link', { name: 'Rooms', exact: true }).click();
  await admin.getByRole('link', { name: stage.room }).click();
  await admin.getByRole('heading', { name: stage.room }).waitFor();
  assert.equal(new URL(admin.url()).pathname, `${PREFIX}/admin/rooms/${stage.room}`);
  await admin.reload();
  await admin.getByRole('heading', { name: stage.room }).waitFor();
  // Every request went below the path, as through a proxy that forwards nothing else.
  for (const page of [ada, bob, admin]) {
    const paths = await page.evaluate(() => performance.getEntriesByType('resource').map(({ name }) => new URL(name).pathname));
    assert.ok(paths.length > 0);
    assert.deepEqual(
      paths.filter(path => !path.startsWith(`${PREFIX}/`)),
      [],
    );
  }
});
