// A host shows a participant large to everyone, also to those who join later.
import assert from 'node:assert/strict';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { actOn, largest, onThreeNodes } from '../../lib/meeting.mjs';

test('a late joiner sees the participant whom the host shows large', ({ stage }) =>
  onThreeNodes(stage, async ({ join }) => {
    const ada = await join('Ada', { mic: '0', video: { roomAdmin: true } });
    const bob = await join('Bob', { mic: '0' });
    const dan = await join('Dan', { mic: '0' });
    const own = await bob.evaluate(() =>
      window.starling.room.localParticipant.setAttributes({ 'starling.spotlight': '1' }).catch(error => error.message),
    );
    assert.match(String(own), /only hosts/);

    await ada.keyboard.press('Control+Alt+p');
    await actOn(ada, 'Bob', 'Spotlight Bob for everyone');
    for (const page of [ada, dan]) await until('Bob is large', async () => (await largest(page)) === 'camera:bob');
    const cem = await join('Cem', { mic: '0' });
    await until('Bob is large for the late joiner', async () => (await largest(cem)) === 'camera:bob');
    assert.deepEqual(await accessibilityProblems(ada), []);
    await stage.screenshot(ada, 'meet-spotlight');
    await ada.setViewportSize({ width: 360, height: 740 });
    await stage.screenshot(ada, 'meet-spotlight-phone');

    await actOn(ada, 'Dan', 'Spotlight Dan for everyone');
    await until('Dan is large instead', async () => (await largest(cem)) === 'camera:dan');
    await actOn(ada, 'Dan', 'Remove spotlight');
    await until('all see the grid again', async () => (await largest(cem)) === null);
  }));
