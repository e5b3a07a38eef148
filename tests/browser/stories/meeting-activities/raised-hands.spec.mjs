// Raised hands, reactions, push to talk and the controls of a host, with a participant who joins late.
import assert from 'node:assert/strict';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { until } from '../../lib/check.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { actOn, micOn, onThreeNodes, ROOM_MODES } from '../../lib/meeting.mjs';

const hands = page =>
  page.evaluate(() =>
    [...document.querySelectorAll('.tile:has(.tile-hand:not([hidden]))')].map(tile => [
      tile.dataset.tile,
      tile.querySelector('.tile-hand b').textContent,
    ]),
  );

forEachMode(ROOM_MODES, () => {
  test('a late joiner sees raised hands in order, and a host lowers them', ({ stage }) =>
    onThreeNodes(stage, async ({ join }) => {
      const ada = await join('Ada', { video: { roomAdmin: true, roomCreate: true } });
      // Bob's token does not let him change his attributes: his hand is a message.
      const bob = await join('Bob', { video: { canUpdateOwnMetadata: false } });
      await bob.keyboard.press('Control+Alt+h');
      await ada.getByText('Bob raised their hand').waitFor();
      await ada.keyboard.press('Control+Alt+h');
      const order = [
        ['camera:bob', '1'],
        ['camera:ada', '2'],
      ];
      const cem = await join('Cem');
      for (const page of [cem, bob])
        await until('both hands in their order', async () => (await hands(page)).sort((a, b) => a[1] - b[1]).join() === order.join());

      await cem.keyboard.press('Control+Alt+r');
      await cem.getByRole('button', { name: '👏' }).click();
      await ada.locator('.reaction', { hasText: 'Cem' }).waitFor();
      const problems = [];
      const check = async what => problems.push(...(await accessibilityProblems(ada)).map(fault => `${what}: ${fault}`));
      await check('hands and a reaction');
      await stage.screenshot(ada, 'meet-hands');
      await ada.keyboard.press('?');
      await ada.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor();
      await check('shortcuts');
      await stage.screenshot(ada, 'meet-shortcuts');
      await ada.keyboard.press('Escape');

      // The microphone of a muted participant is on while the space bar is held.
      await cem.keyboard.press('Control+d');
      await until('Cem is muted', async () => (await micOn(ada, 'cem')) === false);
      await cem.keyboard.down(' ');
      await until('Cem is heard', () => micOn(ada, 'cem'));
      await ada.keyboard.press('Control+Alt+n');
      await ada.locator('.statistics tbody tr').first().waitFor();
      await check('statistics');
      await stage.screenshot(ada, 'meet-statistics');
      await ada.keyboard.press('Escape');
      await cem.keyboard.up(' ');
      await until('Cem is muted again', async () => (await micOn(ada, 'cem')) === false);

      assert.equal(await bob.getByRole('button', { name: 'Mute everyone' }).count(), 0, 'only a host has the controls');
      await ada.keyboard.press('Control+Alt+p');
      await check('people, for a host');
      await stage.screenshot(ada, 'meet-host');
      await actOn(ada, 'Bob', "Lower Bob's hand");
      await until("Bob's hand is lowered", async () => (await hands(cem)).join() === 'camera:ada,1');
      await actOn(ada, 'Bob', 'Mute Bob');
      await until('Bob is muted', async () => (await micOn(cem, 'bob')) === false);
      await cem.keyboard.press('Control+e');
      await ada.getByRole('img', { name: 'Camera on' }).waitFor();
      await actOn(ada, 'Cem', "Turn off Cem's camera");
      await cem.getByRole('button', { name: 'Turn on camera' }).waitFor();
      await cem.keyboard.press('Control+Alt+s');
      await ada.locator('[data-person=cem]').getByText('Presenting').waitFor();
      await actOn(ada, 'Cem', "Stop Cem's presentation");
      await cem.waitForFunction(() => !window.starling.room.localParticipant.getTrackPublication('screen_share'));
      await actOn(ada, 'Bob', 'Remove Bob from the meeting');
      await check('question');
      await ada.getByRole('button', { name: 'Remove', exact: true }).click();
      await bob.getByText("You've been removed").waitFor();
      await ada.getByRole('button', { name: 'End for everyone' }).click();
      await ada.getByRole('dialog').getByRole('button', { name: 'End for everyone' }).click();
      await cem.getByText('The host ended the meeting.').waitFor();
      assert.deepEqual(problems, []);
    }));
});
