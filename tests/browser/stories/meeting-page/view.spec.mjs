// Choices that users make for themselves: the test of the devices, a pinned tile, picture-in-picture, and a phone that is turned.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { awaitOthers, inMeeting, largest, onThreeNodes, PHONE } from '../../lib/meeting.mjs';

test('a late joiner tests the microphone, pins a tile and turns the phone', ({ stage }) =>
  onThreeNodes(stage, async ({ nodes, join }) => {
    const ada = await join('Ada', { mic: '0' });
    await join('Bob', { mic: '0', cam: '1' });
    const { page: cem } = await stage.open(`${nodes[2].url}/meet?cam=0&token=${stage.token('cem', { name: 'Cem' })}`);
    await cem.waitForFunction(() => document.querySelector('[role=meter]')?.ariaValueNow > 0);
    await cem.getByRole('button', { name: 'Test microphone' }).click();
    for (const name of ['Playing back…', 'Test microphone']) await cem.getByRole('button', { name }).waitFor();
    await cem.click('[data-control=join]');
    await inMeeting(cem);
    await awaitOthers(cem, 'ada,bob');

    await cem.hover('[data-tile="camera:bob"]');
    await cem.getByRole('button', { name: 'Pin Bob' }).click();
    await until('Bob is large', async () => (await largest(cem)) === 'camera:bob');
    assert.equal(await largest(ada), null, 'the others keep the grid');
    await cem.click('[data-control=picture]');
    await cem.waitForFunction(() => document.pictureInPictureElement?.currentTime > 0.5);
    await cem.click('[data-control=picture]');
    await cem.waitForFunction(() => !document.pictureInPictureElement);

    for (const screen of [PHONE, { width: PHONE.height, height: PHONE.width }]) {
      await cem.setViewportSize(screen);
      for (const part of ['[data-control=leave]', '[data-control=mic]', '[data-tile="camera:bob"]'])
        await until(`${part} is on a screen of ${screen.width} px`, async () => {
          const { x, y, width, height } = await cem.locator(part).boundingBox();
          return x >= 0 && y >= 0 && x + width <= screen.width && y + height <= screen.height;
        });
    }
  }));
