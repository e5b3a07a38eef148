// Updates from others leave alone what the user is selecting, typing or scrolling, and each room keeps its own notes, drawing and chat.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { awaitRoom, clickButton, confirmed, download, inMeeting, joinMeeting, launchPoll, openActivity, pickFile, say } from '../../lib/meeting.mjs';
import { BLUE, drawAcross, shareOfColour, slides } from '../../lib/pdf.mjs';

const notes = page => page.getByLabel('Shared notes');
const awaitNotes = (page, text) => until(`the notes are "${text}"`, async () => (await notes(page).inputValue()) === text);
/** The share of the whiteboard that the black pen covers. */
const ink = page => page.evaluate(shareOfColour, ['.whiteboard canvas.static', [30, 30, 30], 30]);

async function draw(page, height) {
  await page.locator('.whiteboard label:has([data-testid=toolbar-freedraw])').click();
  await drawAcross(page, '.whiteboard canvas.interactive', height);
}

async function poll(ada, bob) {
  await openActivity(ada, 'polls');
  await launchPoll(ada, 'Lunch?', ['Soup', 'pizza;=1+1;']);
  await bob.click('[data-control=answer-poll]');
  await bob.getByLabel('Soup').check();
  await ada.getByLabel('pizza').check();
  await clickButton(ada, 'Vote');
  await bob.getByText('1 person voted').waitFor();
  assert.ok(await bob.getByLabel('Soup').isChecked(), "Ada's vote leaves Bob's selection");
  await clickButton(bob, 'Vote');
  await ada.getByText('2 people voted').waitFor();
  const table = String(await download(ada, () => clickButton(ada, 'Save poll results')));
  assert.ok(table.includes(`"pizza;'=1+1;",1,"Ada"`), table);
}

async function chat(ada, bob) {
  for (const page of [ada, bob]) await page.click('[data-control=chat]');
  await say(ada, `First${'\nline'.repeat(60)}`);
  await bob.getByText('First').waitFor();
  await bob.getByLabel('Message to everyone').fill('my draft');
  const log = bob.getByRole('log', { name: 'Messages' });
  await log.evaluate(element => new Promise(resolve => Object.assign(element, { onscroll: resolve, scrollTop: 100 })));
  await say(ada, 'Second');
  await bob.getByText('Second').waitFor();
  assert.equal(await log.evaluate(element => element.scrollTop), 100, 'the list stays where Bob reads');
  assert.equal(await bob.getByLabel('Message to everyone').inputValue(), 'my draft');
}

async function menu(ada, bob) {
  await ada.click('[data-control=people]');
  await clickButton(ada, 'More options for Bob');
  const shown = () => Promise.all([ada.getByRole('menuitem').allTextContents(), ada.locator('.person-name:visible').allTextContents()]);
  await ada.getByRole('menu').waitFor();
  const before = await shown();
  await bob.click('[data-control=hand]');
  await ada.locator('.person-hand').waitFor();
  assert.deepEqual(await shown(), before, 'nothing moves under the pointer');
  await ada.keyboard.press('Escape');
}

/** Continues a sentence without noticing the move. */
async function typeOn(page) {
  await page.keyboard.type(' and my very last words\n');
  assert.equal(await page.evaluate(() => window.starling.room.localParticipant.trackPublications.size), 0);
}

async function saveWork(page) {
  await page.click('[data-control=save-group-work]');
  const save = name => download(page, () => clickButton(page.getByRole('group', { name: 'Room 1' }), name));
  assert.equal(String(await save('Save notes')), 'A sentence of the group');
  assert.match(String(await save('Save chat')), /Bob\s+A message of the group/);
  const [picture, whiteboard] = await Promise.all([page.waitForResponse(/\/files\/FI_/), save('Save whiteboard')]);
  assert.deepEqual([picture.status(), String(whiteboard.subarray(1, 4))], [200, 'PNG']);
  await page.keyboard.press('Escape');
}

async function breakouts(stage, ada, bob) {
  for (const page of [ada, bob]) await openActivity(page, 'notes');
  await notes(ada).fill('The notes of the class');
  await awaitNotes(bob, 'The notes of the class');
  await notes(bob).evaluate(field => field.setSelectionRange(4, 9));
  await notes(ada).press('Home');
  await notes(ada).pressSequentially('1. ');
  await awaitNotes(bob, '1. The notes of the class');
  assert.equal(await notes(bob).evaluate(field => field.value.slice(field.selectionStart, field.selectionEnd)), 'notes');
  for (const page of [ada, bob]) await openActivity(page, 'whiteboard');
  await draw(ada, 0.4);
  await until('Bob sees the stroke', () => ink(bob));

  await bob.evaluate(() => {
    const banner = document.querySelector('.banner');
    window.banners = [];
    new MutationObserver(() => window.banners.push(banner.textContent)).observe(banner, { subtree: true, characterData: true, childList: true });
  });
  await openActivity(ada, 'breakouts');
  await ada.getByLabel('Room for Bob').selectOption('1');
  const drawn = await ink(ada);
  await ada.click('[data-control=breakouts-open]');
  await awaitRoom(bob, `${stage.room}/breakout-1`);
  await awaitNotes(bob, '');
  assert.ok(await bob.locator('.whiteboard').isHidden(), 'a move closes the whiteboard');
  await bob.click('[data-control=ask-for-help]');
  await ada.getByText('Room 1 is asking for help.').waitFor();
  await bob.click('[data-control=chat]');
  await say(bob, 'A message of the group');
  for (const name of ['notes', 'whiteboard']) await openActivity(bob, name);
  await notes(bob).fill('A sentence of the group');
  await draw(bob, 0.7);
  await until('Bob has drawn', () => ink(bob));
  await pickFile(bob, () => clickButton(bob, 'Add document'), 'page.pdf', 'application/pdf', await slides(bob, [BLUE]));
  await bob.waitForResponse(response =>
    Buffer.from(
      response
        .request()
        .postData()
        ?.match(/"update":"(.*?)"/)?.[1] ?? '',
      'base64',
    ).includes('FI_'),
  );
  await notes(bob).focus();
  await confirmed(ada, 'breakouts-close');
  await bob
    .getByRole('timer')
    .getByText(/^Room closes in 0:[123]/)
    .waitFor();
  await ada.click('[data-control=breakouts-close-now]');
  await awaitRoom(bob, stage.room);
  await awaitNotes(bob, '1. The notes of the class');
  await typeOn(bob);
  assert.equal(await notes(bob).inputValue(), '1. The notes of the class');
  for (const page of [ada, bob]) await saveWork(page);
  await notes(bob).press('End');
  await notes(bob).pressSequentially('!');
  assert.equal(await ink(ada), drawn, "the group's stroke has not reached the class");

  // The rooms open again at once.
  await bob.click('[data-control=chat]');
  await bob.keyboard.type('A draft');
  await ada.click('[data-control=breakouts-open]');
  await awaitRoom(bob, `${stage.room}/breakout-1`);
  await bob.getByText("You're in a different room now.").last().waitFor();
  await typeOn(bob);
  assert.equal(await bob.getByLabel('Message to everyone').inputValue(), '');
  assert.equal(await bob.getByText('my very').count(), 0);
  await bob.getByText("You're the only one here").waitFor();
  assert.equal(await bob.getByText('invite link').count(), 0);
  assert.deepEqual(await bob.evaluate(() => window.banners.filter(text => text && text !== 'Switching rooms…')), []);
  await openActivity(ada, 'notes');
  await awaitNotes(ada, '1. The notes of the class!');
}

test('others disturb nothing that the user is doing, and breakout rooms keep their notes apart', async ({ stage }) => {
  const ada = await joinMeeting(stage, stage.node, 'Ada', { mic: '0', video: { roomAdmin: true } });
  const bob = await joinMeeting(stage, stage.node, 'Bob', { mic: '0' });
  for (const page of [ada, bob]) await inMeeting(page);
  await poll(ada, bob);
  await chat(ada, bob);
  await menu(ada, bob);
  await breakouts(stage, ada, bob);
});
