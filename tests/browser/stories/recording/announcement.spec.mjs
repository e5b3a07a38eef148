// People learn of a recording before they enter its room, on each way there, and again whenever it starts or resumes.
import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';
import { awaitRoom, countNotes, inMeeting, joinMeeting, lookAt, openActivity, PHONE, WITH_LOGIN, withMeeting } from '../../lib/meeting.mjs';

const RECORDED = 'This meeting is being recorded.';
const HOST = { roomAdmin: true, roomRecord: true };

const notice = page => page.locator('#join-notice').getByText(RECORDED);
const alert = page => page.getByRole('alert').getByText(RECORDED);

async function dismiss(page) {
  await alert(page).waitFor();
  await page.click('[data-control=dismiss-signs]');
  await alert(page).waitFor({ state: 'detached' });
}

async function tell(stage, node) {
  const headers = { authorization: `Bearer ${stage.token('ada', { video: HOST })}`, 'content-type': 'application/json' };
  const post = async (path, body) => (await fetch(`${node.url}/meet/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })).json();
  const ada = await joinMeeting(stage, node, 'Ada', { video: HOST, mic: '0' });
  await inMeeting(ada);
  const { path } = await post('links', { room: stage.room, role: 'guest' });
  const { page: cem } = await stage.open(`${node.url}${path}?cam=0&mic=0&name=Cem`);
  await cem.locator('[data-control=join]').waitFor();
  assert.equal(await notice(cem).count(), 0);
  await ada.click('[data-control=record]');
  await ada.click('[data-control=start-recording]');
  await dismiss(ada);
  await notice(cem).waitFor();

  // Bob skips the lobby, on a phone.
  const bob = await joinMeeting(stage, node, 'Bob', { viewport: PHONE, mic: '0', init: countNotes });
  await dismiss(bob);
  assert.ok((await bob.locator('.recorded span').boundingBox()).width > 40, 'the sign has its word');

  await post('room/entry/mode', { mode: 'waiting' });
  await cem.click('[data-control=join]');
  await cem.locator('[data-admission=waiting]').waitFor();
  await notice(cem).waitFor();
  assert.deepEqual(await lookAt(stage, cem, 'waiting-recorded'), []);
  await ada.click('[data-control=pause]');
  await notice(cem).waitFor({ state: 'detached' });
  await cem.close();

  const { page: dora } = await stage.open(`${node.url}/meet?cam=0&mic=0&token=${stage.token('dora')}`);
  await bob.click('[data-control=chat]');
  for (const control of ['more', 'settings']) await bob.click(`[data-control=${control}]`);
  await ada.click('[data-control=pause]');
  await bob.getByRole('dialog').getByText(RECORDED).waitFor();
  await bob.keyboard.press('Escape');
  await dismiss(bob);
  assert.ok((await bob.evaluate(() => window.notesPlayed)) >= 3, 'the notice has a sound');
  await notice(dora).waitFor();

  await openActivity(ada, 'breakouts');
  await ada.getByLabel('Room for Bob').selectOption('1');
  await ada.click('[data-control=breakouts-open]');
  await awaitRoom(bob, `${stage.room}/breakout-1`);
  await bob.click('[data-control=chat]');
  await bob.getByText('The main room is being recorded.').waitFor();
  assert.equal(await alert(bob).count(), 0);
  await bob.click('[data-control=breakout-back]');
  await dismiss(bob);
}

test('a recording is announced before people enter its room, and when it starts or resumes', ({ stage }) =>
  withMeeting(stage, ['one'], WITH_LOGIN, ([node]) => tell(stage, node)));
