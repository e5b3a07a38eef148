// A host keeps order: the host's mark, deleted messages, locks, earlier versions, sounds, and the files before the end.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { smallCamera } from '../../lib/devices.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, countNotes, download, inMeeting, joinMeeting, openActivity, say } from '../../lib/meeting.mjs';
import { drawAcross, shareOfColour } from '../../lib/pdf.mjs';

const notes = page => page.getByLabel('Shared notes');
const ink = page => page.evaluate(shareOfColour, ['.whiteboard canvas.static', [30, 30, 30], 30]);
const allow = (page, name, on) => page.getByRole('switch', { name }).setChecked(on);

/** Holds back the page's updates of participants until it calls `releaseUpdates`. */
function holdUpdates() {
  const { client } = window.starling.room.engine;
  const [deliver, held] = [client.onParticipantUpdate, []];
  client.onParticipantUpdate = update => held.push(update);
  window.releaseUpdates = () => {
    client.onParticipantUpdate = deliver;
    for (const update of held) deliver(update);
  };
}

async function sounds(ada, bob) {
  const played = () => ada.evaluate(() => window.notesPlayed);
  await ada.click('[data-control=settings]');
  await allow(ada, 'Notification sounds', false);
  await say(bob, 'Unheard');
  await ada.getByText(/^Ada #\d+: Unheard/).waitFor();
  assert.equal(await played(), 0);
  await allow(ada, 'Notification sounds', true);
  await ada.keyboard.press('Escape');
  await say(bob, 'Something rude');
  await until('the message has a sound', async () => (await played()) === 1);
  await bob.click('[data-control=hand]');
  await until('the hand has a sound', async () => (await played()) === 3);
}

async function marksAndDeletion(ada, bob) {
  await ada.click('[data-control=chat]');
  await say(ada, 'Page 12, please');
  await bob.locator('.chat-row', { hasText: 'Page 12' }).locator('.host-mark').waitFor();
  assert.equal(await ada.locator('.chat-row:not(.own) .host-mark').count(), 0, "the host's name does not make a host");
  assert.equal(await bob.getByRole('button', { name: 'Delete message' }).count(), 0);
  await ada.locator('.chat-row', { hasText: 'rude' }).getByRole('button', { name: 'Delete message' }).click();
  await clickButton(ada, 'Delete');
  await bob.getByText('Something rude').waitFor({ state: 'detached' });
  await bob.reload();
  await bob.click('[data-control=people]');
  await bob.locator('[data-person=teacher] .host-mark').waitFor();
  assert.equal(await bob.locator('[data-person=pupil] .host-mark').count(), 0);
  await bob.click('[data-control=chat]');
  await bob.locator('.chat-row', { hasText: 'Page 12' }).locator('.host-mark').waitFor();
  assert.deepEqual(await bob.locator('.chat-text').allInnerTexts(), ['Unheard', 'Page 12, please']);
}

async function versions(ada, bob) {
  for (const page of [ada, bob]) for (const name of ['notes', 'whiteboard']) await openActivity(page, name);
  await notes(ada).fill('Homework: page 12');
  await ada.locator('.whiteboard label:has([data-testid=toolbar-freedraw])').click();
  await drawAcross(ada, '.whiteboard canvas.interactive');
  await until('Bob sees both', async () => (await ink(bob)) && (await notes(bob).inputValue()));
  await notes(bob).fill('x');
  await bob.locator('.whiteboard canvas.interactive').click({ position: { x: 400, y: 120 } });
  // Repeated, because the end of Ada's stroke may still be on its way.
  await until('both are gone', async () => {
    for (const key of ['Control+a', 'Delete']) await bob.keyboard.press(key);
    return !(await ink(ada)) && (await notes(ada).inputValue()) === 'x';
  });
  for (const part of ['[data-panel=notes].panel', '.whiteboard']) {
    await clickButton(ada.locator(part), 'Version history');
    await ada.locator(part === '.whiteboard' ? '.version img' : '.version :text("Homework")').waitFor();
    await clickButton(ada, 'Restore this version');
    await ada.getByRole('dialog').waitFor({ state: 'detached' });
  }
  for (const page of [ada, bob])
    await until('both are back', async () => (await ink(page)) && (await notes(page).inputValue()) === 'Homework: page 12');
}

async function locks(ada, bob) {
  await bob.click('[data-control=camera]');
  await ada.locator('[data-tile="camera:pupil"].playing').waitFor();
  await openActivity(ada, 'locks');
  for (const name of ['Edit the notes', 'Draw on the whiteboard', 'Turn on their camera', 'Send chat messages']) await allow(ada, name, false);
  await until('the notes are read-only', async () => !(await notes(bob).isEditable()));
  await bob.locator('.whiteboard [data-testid=toolbar-freedraw]').waitFor({ state: 'detached' });
  await ada.locator('[data-tile="camera:pupil"]:not(.playing)').waitFor();
  await clickButton(bob, 'Turn on camera');
  await bob.locator('.toast[data-kind=error]', { hasText: 'The host has turned off your camera.' }).waitFor();
  await bob.click('[data-control=chat]');
  await bob.locator('.chat-left', { hasText: 'The host has turned off chat for you.' }).waitFor();

  await ada.click('[data-control=people]');
  await ada
    .locator('[data-person=pupil]')
    .getByRole('button', { name: /^More options for Ada #/ })
    .click();
  await ada.getByRole('menuitem', { name: 'Change permissions' }).click();
  const chat = ada.getByRole('switch', { name: 'Send chat messages' });
  await until('the host sees the lock', async () => !(await chat.isChecked()));
  await ada.evaluate(holdUpdates);
  await chat.check();
  await bob.locator('.chat-left:empty').waitFor({ state: 'attached' });
  assert.ok(await chat.isChecked(), 'the switch does not jump back while the update is on its way');
  await ada.evaluate(() => window.releaseUpdates());
  await allow(ada, 'Turn on their camera', true);
  await ada.keyboard.press('Escape');
  await say(bob, 'Thank you');
  await until('the camera is allowed', () =>
    bob.evaluate(() => !window.starling.room.localParticipant.attributes['starling.locks'].includes('camera')),
  );
  await clickButton(bob, 'Turn on camera');
  await ada.locator('[data-tile="camera:pupil"].playing').waitFor();
}

async function end(ada, bob) {
  // After a click on a button, the space bar talks and does not press that button.
  await ada.click('[data-control=hand]');
  await ada.keyboard.down(' ');
  await ada.getByRole('button', { name: 'Mute microphone', exact: true }).waitFor();
  await ada.keyboard.up(' ');
  assert.ok(await ada.locator('[data-control=hand][data-tone=active]').isVisible());

  await ada.click('[data-control=leave]');
  await ada.getByText('The meeting will continue without you.').waitFor();
  await clickButton(ada.getByRole('dialog'), 'End for everyone');
  const save = name => download(ada, () => ada.click(`[data-save=${name}]`));
  assert.equal(String(await save('notes')), 'Homework: page 12');
  assert.equal(String((await save('whiteboard')).subarray(1, 4)), 'PNG');
  assert.match(String(await save('chat')), /Thank you/);
  await clickButton(ada.getByRole('dialog'), 'End for everyone');
  await bob.getByText('The host ended the meeting.').waitFor();
}

test('a host deletes messages, restores the notes and the whiteboard, sets locks, and saves before the end', { tag: '@gate' }, async ({ stage }) => {
  const join = (identity, options) => joinMeeting(stage, stage.node, 'Ada', { identity, mic: '0', ...options });
  const ada = await join('teacher', { video: { roomAdmin: true, roomCreate: true }, init: countNotes });
  const bob = await join('pupil', { init: smallCamera });
  await inMeeting(ada);
  await bob.click('[data-control=chat]');
  for (const step of [sounds, marksAndDeletion, versions, locks, end]) await step(ada, bob);
});
