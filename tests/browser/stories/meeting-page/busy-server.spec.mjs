// The meeting page in front of a node that answers joins with 503.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';

test.use({ ownNode: ['--set', 'limit.num_tracks=1'] });

test('the page says that the server is busy, and joins once there is space', { tag: '@gate' }, async ({ stage }) => {
  const join = async (name, devices) => {
    const page = await stage.visit(`/meet?room=${stage.room}&${devices}`);
    await page.getByLabel('Your name').fill(name);
    await page.click('[data-control=join]');
    return page;
  };
  const ada = await join('Ada', 'cam=0&mic=1');
  await ada.waitForFunction(() => window.starling.room?.localParticipant.trackPublications.size === 1);
  await until('the node counts the track', async () =>
    (await (await fetch(`${stage.node.url}/metrics`)).text()).includes('livekit_track_published_total{kind="AUDIO"} 1'),
  );

  const bob = await join('Bob', 'cam=0&mic=0');
  const notice = bob.getByText('You will join automatically');
  await notice.waitFor();
  await stage.screenshot(bob, 'meet-busy');
  await bob.getByRole('button', { name: 'Cancel' }).click();
  await notice.waitFor({ state: 'hidden' });
  await bob.click('[data-control=join]');
  await notice.waitFor();

  await ada.close();
  await bob.locator('[data-control=leave]').waitFor();
  assert.equal(await bob.evaluate(() => window.starling.room.state), 'connected');
});
