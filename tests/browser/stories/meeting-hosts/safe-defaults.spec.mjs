// Choices that protect people and their work hold without anybody having to know about them.
import assert from 'node:assert/strict';
import { smallCamera } from '../../lib/devices.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, inMeeting, joinMeeting, openActivity, withMeeting } from '../../lib/meeting.mjs';

test('devices that a waiting guest turns off stay off after a reload, and a recording is not shared unasked', { tag: '@gate' }, ({ stage }) =>
  withMeeting(stage, ['one'], [], async ([node]) => {
    const ada = await joinMeeting(stage, node, 'Ada', { video: { roomAdmin: true, roomRecord: true }, mic: '0' });
    await inMeeting(ada);
    await openActivity(ada, 'entry');
    await ada.selectOption('[data-control=entry-mode]', 'waiting');

    const bob = await joinMeeting(stage, node, 'Bob', { cam: '1', mic: '1', init: smallCamera });
    const waits = () => bob.getByRole('heading', { name: 'The host will let you in soon' }).waitFor();
    await waits();
    for (const device of ['mic', 'camera']) {
      await bob.click(`[data-control=${device}]`);
      await bob.locator(`[data-control=${device}][data-tone=off]`).waitFor();
    }
    await bob.reload();
    await waits();

    await clickButton(ada, 'Admit Bob');
    await inMeeting(bob);
    await bob.getByRole('button', { name: 'Unmute' }).waitFor();
    assert.equal(await bob.evaluate(() => window.starling.room.localParticipant.trackPublications.size), 0);

    await ada.click('[data-control=record]');
    assert.equal(await ada.isChecked('[name=share]'), false);
  }),
);
