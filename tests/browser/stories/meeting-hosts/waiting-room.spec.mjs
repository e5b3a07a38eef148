// A host lets guests in from the waiting room. The room's host dies while one of them waits.
import assert from 'node:assert/strict';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import {
  actOn,
  awaitConnected,
  awaitOthers,
  hostOf,
  inMeeting,
  joinMeeting,
  killHost,
  lookAt,
  openActivity,
  others,
  ROOM_MODES,
  withMeeting,
} from '../../lib/meeting.mjs';

const NAMES = ['one', 'two', 'three'];

forEachMode(ROOM_MODES, () => {
  test('guests wait until a host admits them, also when the node of the room dies', async ({ stage }) => {
    const problems = [];
    await withMeeting(stage, NAMES, [], async nodes => {
      const ada = await joinMeeting(stage, nodes[0], 'Ada', { video: { roomAdmin: true } });
      await inMeeting(ada);
      const bob = await joinMeeting(stage, nodes[1], 'Bob');
      await awaitOthers(ada, 'bob');
      await openActivity(ada, 'entry');
      await ada.selectOption('[data-control=entry-mode]', 'waiting');
      await ada.keyboard.press('Escape');

      const host = await hostOf(nodes, NAMES, stage.room);
      const lasting = nodes.findLast(node => node !== host);
      const cem = await joinMeeting(stage, lasting, 'Cem', { cam: '1' });
      await cem.getByRole('heading', { name: 'The host will let you in soon' }).waitFor();
      await ada.getByText('Cem wants to join').waitFor();
      problems.push(...(await lookAt(stage, cem, 'waiting-guest')), ...(await lookAt(stage, ada, 'waiting-card')));
      assert.equal(await others(cem), '', 'who waits sees nobody');
      assert.equal(await others(bob), 'ada', 'nobody sees who waits');

      await killHost(nodes, NAMES, stage.room);
      await awaitConnected([ada, bob, cem]);
      await cem.getByRole('heading', { name: 'The host will let you in soon' }).waitFor();
      await openActivity(ada, 'entry');
      await ada.getByRole('button', { name: 'Admit Cem' }).waitFor();
      problems.push(...(await lookAt(stage, ada, 'waiting-list')));
      await ada.getByRole('button', { name: 'Admit Cem' }).click();
      await inMeeting(cem);
      await awaitOthers(cem, 'ada,bob');
      await awaitOthers(bob, 'ada,cem');
      await bob.waitForFunction(() => [...document.querySelectorAll('.tile video')].some(video => video.videoWidth > 0));

      // Cem is known now, until a host removes him.
      await cem.reload();
      await inMeeting(cem);
      await ada.selectOption('[data-control=entry-mode]', 'locked');
      await ada.keyboard.press('Control+Alt+p');
      await actOn(ada, 'Cem', 'Remove Cem');
      await ada.getByRole('button', { name: 'Remove', exact: true }).click();
      await cem.getByRole('button', { name: 'Return to home screen' }).click();
      await cem.click('[data-control=join]');
      await cem.getByRole('heading', { name: 'This meeting is locked' }).waitFor();

      // A co-host has the same controls.
      await actOn(ada, 'Bob', 'Make Bob a host');
      problems.push(...(await lookAt(stage, ada, 'cohost-question')));
      await ada.getByRole('button', { name: 'Make host', exact: true }).click();
      await bob.getByText("You're now a host.").waitFor();
      await openActivity(bob, 'entry');
      await bob.selectOption('[data-control=entry-mode]', 'open');
      await inMeeting(cem);
      await bob.keyboard.press('Control+Alt+p');
      await bob.locator('[data-person=bob] .host-mark').waitFor();
      await cem.keyboard.press('Control+Alt+h');
      await bob.getByRole('button', { name: 'Lower all hands' }).click();
      await cem.getByRole('button', { name: 'Raise hand' }).waitFor();

      // The host takes the role back, and removes a guest for good.
      await openActivity(bob, 'entry');
      await actOn(ada, 'Bob', 'Take back host from Bob');
      await bob.getByText("You're no longer a host.").waitFor();
      await bob.locator('[data-control=entry-mode]').waitFor({ state: 'detached' });
      await actOn(ada, 'Cem', 'Remove for the rest of the meeting');
      problems.push(...(await lookAt(stage, ada, 'ban-question')));
      await ada.getByRole('button', { name: 'Remove', exact: true }).click();
      await cem.getByRole('button', { name: 'Return to home screen' }).click();
      await cem.click('[data-control=join]');
      await cem.getByText('A host removed you for the rest of this meeting.').waitFor();
    });
    assert.deepEqual(problems, []);
  });
});
