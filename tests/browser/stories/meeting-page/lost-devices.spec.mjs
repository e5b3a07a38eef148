// Devices that are unplugged or blocked in the lobby, the waiting room and the meeting, and the pickers of the control bar.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { allowDevices, pluggableDevices, plugIn, unplug } from '../../lib/devices.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, inMeeting, joinMeeting, micOn, openActivity } from '../../lib/meeting.mjs';

const awaitCard = (page, text) => page.locator('.device-loss', { hasText: text }).waitFor();
const awaitCapturing = (page, labels) =>
  until(`the page captures "${labels}"`, async () => (await page.evaluate(() => window.hardware.capturing())) === labels);

async function pick(page, menu, name) {
  await clickButton(page, menu);
  await page.getByRole('menuitemradio', { name, checked: false }).click();
}

async function beforeJoining(ada) {
  await ada.locator('.preview.playing').waitFor();
  await allowDevices(ada, false);
  await awaitCard(ada, 'Camera blocked');
  assert.equal(await ada.locator('option', { hasText: 'Permission needed' }).count(), 3);
  await allowDevices(ada, true);
  for (const name of ['Turn on USB camera', 'Turn on USB microphone']) await clickButton(ada, name);
  await ada.locator('.preview.playing').waitFor();
  await unplug(ada, 'USB camera');
  await awaitCard(ada, 'Turn on Built-in camera');
  await awaitCapturing(ada, 'USB microphone');
  await plugIn(ada, 'USB camera');
  await clickButton(ada, 'Turn on USB camera');
  await ada.locator('.preview.playing').waitFor();

  await ada.click('[data-control=join]');
  await ada.locator('.waiting').waitFor();
  await unplug(ada, 'USB microphone');
  await clickButton(ada, 'Turn on Built-in microphone');
  await awaitCapturing(ada, 'Built-in microphone,USB camera');
  await plugIn(ada, 'USB microphone');
}

async function loseInputs(ada, bob) {
  const picture = bob.locator('[data-tile="camera:ada"].playing');
  await picture.waitFor();
  await until('Ada is heard', () => micOn(bob, 'ada'));
  await pick(ada, 'Audio devices', 'USB microphone');
  await awaitCapturing(ada, 'USB camera,USB microphone');
  for (const label of ['USB camera', 'USB microphone']) await unplug(ada, label);
  await picture.waitFor({ state: 'detached' });
  await until('Ada is muted', async () => !(await micOn(bob, 'ada')));
  await awaitCapturing(ada, '');
  await clickButton(ada, 'Turn on Built-in camera');
  await picture.waitFor();
  await clickButton(ada, 'Unmute microphone');
  await until('Ada is heard again', () => micOn(bob, 'ada'));
  await ada.locator('.device-loss').waitFor({ state: 'detached' });

  for (const name of ['Mute microphone', 'Turn off camera']) await clickButton(ada, name);
  await picture.waitFor({ state: 'detached' });
  for (const noun of ['camera', 'microphone']) {
    await unplug(ada, `Built-in ${noun}`);
    await awaitCard(ada, `${noun} disconnected. Plug it back in`);
    await plugIn(ada, `USB ${noun}`);
    await clickButton(ada, `Use USB ${noun}`);
  }
}

async function loseSpeaker(ada) {
  await pick(ada, 'Audio devices', 'Built-in speaker');
  await ada.waitForFunction(() => window.hardware.speaker === 'Built-in speaker');
  await unplug(ada, 'Built-in speaker');
  await awaitCard(ada, 'Sound now plays on USB speaker');
  await ada.waitForFunction(() => window.hardware.speaker === 'USB speaker');
}

async function failBehindSettings(ada) {
  await clickButton(ada, 'Turn on camera');
  await ada.locator('.tile.own.playing').waitFor();
  await ada.route(/background-processor/, route => route.abort());
  await ada.click('[data-control=settings]');
  await ada.getByRole('radio', { name: 'Blur' }).click();
  const toast = ada.getByRole('dialog').getByText("background effects don't work");
  // A trial click fails if the toast is covered.
  await toast.evaluate(element => element.style.setProperty('pointer-events', 'auto'));
  await toast.click({ trial: true });
  await allowDevices(ada, false);
  await ada.getByRole('combobox', { name: 'Camera' }).filter({ hasText: 'Permission needed' }).waitFor();
  await ada.keyboard.press('Escape');
  await awaitCard(ada, 'Microphone blocked');
  await ada.locator('.stage-wrap .toasts').waitFor({ state: 'attached' });
}

test('a lost device is reported, and only the user turns on another one', async ({ stage }) => {
  const bob = await joinMeeting(stage, stage.node, 'Bob', { video: { roomAdmin: true } });
  await inMeeting(bob);
  await openActivity(bob, 'entry');
  await bob.locator('[data-panel=entry] select').selectOption('waiting');
  await bob.keyboard.press('Escape');
  const ada = await stage.visit(`/meet?token=${stage.token('ada')}`, { init: pluggableDevices });
  await beforeJoining(ada);
  await bob.click('[data-control=admit]');
  await loseInputs(ada, bob);
  await loseSpeaker(ada);
  await awaitCapturing(ada, '');
  await failBehindSettings(ada);
});
