// Breakout rooms: people move without a new permission dialogue, and come back although the node with the plan has died.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import {
  awaitConnected,
  awaitOthers,
  awaitRoom,
  clickButton,
  confirmed,
  download,
  inMeeting,
  joinMeeting,
  killHost,
  lookAt,
  openActivity,
  ROOM_MODES,
  say,
  withMeeting,
} from '../../lib/meeting.mjs';

const NAMES = ['one', 'two', 'three'];

const room = page => page.evaluate(() => window.starling.room.name);

forEachMode(ROOM_MODES, () => {
  test('people go to breakout rooms and come back, also when the node of the main room dies', async ({ stage }) => {
    const problems = [];
    const red = `${stage.room}/breakout-1`;
    const blue = `${stage.room}/breakout-2`;
    await withMeeting(stage, NAMES, [], async nodes => {
      const ada = await joinMeeting(stage, nodes[0], 'Ada', { video: { roomAdmin: true } });
      await inMeeting(ada);
      const bob = await joinMeeting(stage, nodes[1], 'Bob', { cam: '1' });
      await awaitOthers(ada, 'bob');

      await openActivity(ada, 'breakouts');
      await ada.selectOption('[name=minutes]', '10');
      await ada.getByLabel('Room for Bob').selectOption('1');
      problems.push(...(await lookAt(stage, ada, 'breakouts-setup')));
      await ada.click('[data-control=breakouts-open]');
      await awaitRoom(bob, red);
      await ada.getByText('Breakout rooms are open').waitFor();

      // Somebody who joins late gets into the main room, and is assigned from there.
      const cem = await joinMeeting(stage, nodes[2], 'Cem');
      await inMeeting(cem);
      await awaitOthers(ada, 'cem');
      await ada.getByLabel('Room for Cem').selectOption('2');
      await awaitRoom(cem, blue);
      problems.push(...(await lookAt(stage, ada, 'breakouts-open')));

      // The host visits Bob, so that nobody is in the main room when its node dies.
      await ada.getByRole('button', { name: 'Join Room 1' }).click();
      await awaitRoom(ada, red);
      await awaitConnected([ada, bob, cem]);
      await awaitOthers(ada, 'bob');
      await cem.click('[data-control=chat]');
      await say(cem, 'The answer is 56');
      await cem.click('[data-control=ask-for-help]');
      await ada.getByText('Room 2 is asking for help.').waitFor();
      await killHost(nodes, NAMES, stage.room);
      await awaitConnected([ada, bob, cem]);
      await ada.getByLabel('Message all rooms').fill('Five more minutes');
      await ada.keyboard.press('Enter');
      for (const page of [bob, cem]) await page.locator('.breakout-message').getByText('Ada to all rooms: Five more minutes').waitFor();
      problems.push(...(await lookAt(stage, bob, 'breakouts-guest')));

      await clickButton(ada.locator('[data-card=help]'), 'Dismiss');
      await cem.getByRole('button', { name: 'Ask for help' }).waitFor();

      await confirmed(ada, 'breakouts-close');
      await bob.locator('.countdown').waitFor();
      await ada.click('[data-control=breakouts-keep]');
      await bob.locator('.countdown').waitFor({ state: 'detached' });
      await confirmed(ada, 'breakouts-close');
      await ada.locator('[data-card=breakouts]').waitFor({ state: 'detached' });
      for (const page of [ada, bob, cem]) await awaitRoom(page, stage.room);
      await awaitConnected([ada, bob, cem]);
      await awaitOthers(ada, 'bob,cem');
      // Bob's camera is on again without a click.
      await ada.waitForFunction(() => [...document.querySelectorAll('.tile video')].some(video => video.videoWidth > 0));

      // A host who was in no group, and joins only now, has the work too.
      await cem.locator('[data-control=save-group-work]').waitFor();
      assert.equal(await bob.locator('[data-control=save-group-work]').count(), 0);
      const dora = await joinMeeting(
        stage,
        nodes.find(node => !node.exit),
        'Dora',
        { video: { roomAdmin: true }, mic: '0' },
      );
      await dora.click('[data-control=save-group-work]');
      assert.match(String(await download(dora, () => clickButton(dora, 'Save chat'))), /Chat in Room 2.*The answer is 56/s);
      await dora.reload();
      await dora.click('[data-control=activities]');
      await dora.locator('.menu').getByText('Work from breakout rooms').waitFor();
      assert.equal(await dora.locator('[data-control=save-group-work]').count(), 0, 'the card does not return');
      await dora.evaluate(() => window.starling.room.disconnect());
      await ada.getByLabel('Room for Dora').waitFor({ state: 'detached' });

      // Rooms by chance, which people may change.
      await ada.getByLabel('Let people choose their room').check();
      await ada.click('[data-control=breakouts-random]');
      await ada.click('[data-control=breakouts-open]');
      await until('each room has one guest', async () => [await room(bob), await room(cem)].sort().join() === [red, blue].join());
      await awaitConnected([bob, cem]);
      await openActivity(bob, 'breakouts');
      await bob.getByRole('button', { name: (await room(cem)) === red ? 'Join Room 1' : 'Join Room 2' }).click();
      await awaitOthers(cem, 'bob');
    });
    assert.deepEqual(problems, []);
  });
});
