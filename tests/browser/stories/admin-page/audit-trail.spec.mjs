// The audit trail on the admin page: its filter, and an export of several pages.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { openWebSocket, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { accessToken } from '../../lib/token.mjs';

/** More entries than a page of the view has. */
const CORDONS = 60;

test('the admin page searches and exports the audit trail', async ({ stage }) => {
  await withCluster(['one'], [], async ([node]) => {
    const { page } = await stage.open(`${node.url}/admin/`, { viewport: { width: 1280, height: 720 } });
    const operate = async path => assert.ok((await page.request.post(`${node.url}/admin/api/v1/${path}`, { data: {} })).ok(), path);
    const holder = await openWebSocket(node, accessToken({ room: 'maths', identity: '=1+1' }));
    try {
      for (let count = 0; count < CORDONS; count += 1) await operate('nodes/one/uncordon');
      await operate('rooms/maths/participants/%3D1%2B1/remove');
    } finally {
      holder.terminate();
    }

    await page.getByRole('link', { name: 'Audit' }).click();
    await page.getByRole('cell', { name: '=1+1' }).waitFor();
    await stage.screenshot(page, 'admin-audit');
    assert.deepEqual(await accessibilityProblems(page), []);

    const exported = async () => {
      const download = page.waitForEvent('download');
      await page.getByRole('button', { name: 'Export as CSV' }).click();
      return (await readFile(await (await download).path(), 'utf8')).trim().split('\r\n').slice(1);
    };
    assert.equal((await exported()).length, CORDONS + 1);

    await page.getByLabel('Action').selectOption('removed');
    await page.getByRole('button', { name: 'Next' }).waitFor({ state: 'detached' });
    assert.equal(await page.locator('tbody tr').count(), 1);
    assert.match((await exported()).join('\n'), /^"[^"]+Z","admin:development","removed","maths","'=1\+1","","127\.0\.0\.1",1,"[^"]+Z"$/);
  });
});
