// A host mutes everyone and decides who may unmute. The server enforces it, also for late joiners and after the room's node has died.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { actOn, awaitConnected, awaitOthers, clickButton, largest, lookAt, micOn, onThreeNodes, ROOM_MODES } from '../../lib/meeting.mjs';

const awaitMic = (page, identity, on) => until(`${identity} is ${on ? 'heard' : 'muted'}`, async () => (await micOn(page, identity)) === on);

/** Total energy of the sound that a page has received of a participant, and its limit for silence. */
const energy = (page, identity) =>
  page.evaluate(async who => {
    const { track } = window.starling.room.remoteParticipants.get(who).getTrackPublication('microphone');
    return (await track?.getReceiverStats())?.totalAudioEnergy ?? 0;
  }, identity);
const SILENCE = 0.001;

async function muteEveryone(page, mayUnmute) {
  await clickButton(page, 'Mute everyone');
  await page.getByLabel('Allow people to unmute themselves').setChecked(mayUnmute);
  await clickButton(page.getByRole('dialog'), 'Mute everyone');
}

/** Unmutes without the page's buttons, and waits until the server has muted the client again. */
async function unmuteInVain(page, identity) {
  await page.evaluate(async () => void (await window.starling.room.localParticipant.setMicrophoneEnabled(true)));
  await awaitMic(page, identity, false);
}

forEachMode(ROOM_MODES, () => {
  test('people stay muted until a host lets them unmute, also when the node of the room dies', ({ stage }) =>
    onThreeNodes(stage, async ({ join, kill }) => {
      const bob = await join('Bob');
      const ada = await join('Ada', { video: { roomAdmin: true } });
      await awaitMic(ada, 'bob', true);
      await ada.keyboard.press('Control+Alt+p');
      await muteEveryone(ada, true);
      for (const page of [ada, bob]) await awaitMic(page, 'bob', false);
      await bob.keyboard.press('Control+d');
      await awaitMic(ada, 'bob', true);

      await muteEveryone(ada, false);
      await bob.getByText('The host has muted you.').waitFor();
      await awaitMic(bob, 'bob', false);
      await unmuteInVain(bob, 'bob');
      const refusal = await bob.evaluate(() => window.starling.room.localParticipant.setAttributes({ 'starling.muted': '' }).catch(String));
      assert.match(refusal, /only hosts/);
      await bob.keyboard.press('Control+Alt+h');
      await actOn(ada, 'Bob', 'Spotlight Bob for everyone');
      assert.deepEqual(await lookAt(stage, ada, 'meet-kept-muted'), []);

      await kill();
      const cem = await join('Cem');
      await awaitConnected([ada, bob]);
      await awaitOthers(cem, 'ada,bob');
      await cem.waitForFunction(() => window.starling.room.localParticipant.getTrackPublication('microphone')?.isMuted);
      await cem.locator('[data-tile="camera:bob"] .tile-hand').waitFor();
      await until('the spotlight has outlived the node', async () => (await largest(cem)) === 'camera:bob');
      await unmuteInVain(bob, 'bob');

      await actOn(ada, 'Bob', 'Allow Bob to unmute');
      await bob.getByText('You can now unmute yourself.').waitFor();
      await bob.keyboard.press('Control+d');
      await awaitMic(cem, 'bob', true);
      await unmuteInVain(cem, 'cem');
      await clickButton(ada, 'Host controls');
      await ada.getByRole('switch', { name: 'Unmute themselves' }).check();
      await cem.getByText('You can now unmute yourself.').waitFor();
      assert.ok((await energy(ada, 'cem')) < SILENCE, 'Ada has heard nothing of Cem');
      await cem.keyboard.press('Control+d');
      await until('Ada hears Cem', async () => (await energy(ada, 'cem')) > SILENCE);
    }));
});
