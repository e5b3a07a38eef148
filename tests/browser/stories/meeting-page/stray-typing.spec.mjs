// Text that misses its field, with the focus in each place where it can end up.
import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, inMeeting, joinMeeting, openActivity } from '../../lib/meeting.mjs';

const TEXT = ' can we move  the quick brown fox? or just say hi to the lazy dog\n';

/** Runs in a page: records every operated control and every opened device. */
function recordEffects() {
  window.effects = [];
  for (const type of ['click', 'change', 'submit']) addEventListener(type, ({ target }) => window.effects.push(target.outerHTML.slice(0, 120)), true);
  const capture = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices);
  navigator.mediaDevices.getUserMedia = constraints => window.effects.push('capture') && capture(constraints);
}

async function typeAstray(page, where, text = TEXT) {
  await page.evaluate(() => window.effects.splice(0));
  await page.keyboard.type(text);
  assert.deepEqual(await page.evaluate(() => window.effects), [], where);
  assert.equal(await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).count(), 0, where);
}

test('stray typing operates nothing, and the keyboard still does', async ({ stage }) => {
  const ada = await stage.visit(`/meet?cam=0&token=${stage.token('ada')}`, { init: recordEffects });
  const awaitButton = name => ada.getByRole('button', { name, exact: true }).waitFor();
  await clickButton(ada, 'Mute microphone');
  await typeAstray(ada, 'in the lobby');
  await ada.click('[data-control=join]');
  await inMeeting(ada);
  await typeAstray(ada, 'without a focus');
  await ada.click('[data-control=chat]');
  await ada.click('[data-panel=chat] .panel-body');
  await typeAstray(ada, "in the chat's list");
  await ada.click('[data-control=react]');
  await typeAstray(ada, 'on a reaction');
  for (const name of ['Unmute microphone', 'Mute microphone']) await clickButton(ada, name);
  await typeAstray(ada, 'on the clicked button');
  await ada.click('[data-control=settings]');
  await ada.getByRole('combobox', { name: 'Microphone' }).focus();
  await typeAstray(ada, 'on a list of devices');
  await ada.keyboard.press('Escape');

  await ada.locator('[data-control=mic]').press('Tab');
  await ada.keyboard.press('Shift+Tab');
  await ada.keyboard.press(' ');
  await awaitButton('Mute microphone');
  await ada.keyboard.press('Enter');
  await awaitButton('Unmute microphone');
  await typeAstray(ada, 'on a button that was reached with Tab', TEXT.trimStart());

  await ada.locator('[data-panel=chat] textarea').press('Control+d');
  await awaitButton('Mute microphone');
  await openActivity(ada, 'whiteboard');
  await ada.click('canvas.interactive');
  await ada.keyboard.press('Control+d');
  await awaitButton('Unmute microphone');
  await ada.evaluate(() => window.effects.splice(0));
  await ada.keyboard.press('Control+d');
  assert.deepEqual(await ada.evaluate(() => window.effects), [], 'duplicating a shape does not unmute');
  await ada.click('[data-panel=chat] textarea');
  const otherTab = await joinMeeting(stage, stage.node, 'Ada', { mic: '0' });
  while (!(await otherTab.locator('[data-control=leave]').isVisible())) await ada.keyboard.type('so', { delay: 50 });
  await ada.locator('.farewell button:focus').waitFor();
  await typeAstray(ada, 'on "Rejoin", which took the focus in the middle of a sentence');
});
