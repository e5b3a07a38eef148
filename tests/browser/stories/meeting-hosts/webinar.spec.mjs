// A webinar whose viewers are all in the unlisted audience: they join without devices and ask, and the host finds them by name.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import {
  actOn,
  clickButton,
  DESKTOP,
  inMeeting,
  launchPoll,
  lookAt,
  micOn,
  openActivity,
  others,
  PHONE,
  ROOM_MODES,
  withMeeting,
} from '../../lib/meeting.mjs';

const FLAGS = ['--set', 'room.listed_max=0', '--set', 'meetings.access=open'];

/** Runs in a page: counts its requests for a camera or microphone in `prompts`. */
function countPrompts() {
  const open = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices);
  window.prompts = 0;
  navigator.mediaDevices.getUserMedia = constraints => {
    window.prompts += 1;
    return open(constraints);
  };
}

async function ask(page, text) {
  await page.click('[data-control=questions]');
  await page.getByLabel('Ask a question').fill(text);
  await clickButton(page, 'Send question');
}

const awaitQuestions = (page, texts) =>
  until(`the questions are ${texts}`, async () => (await page.locator('.question .poll-text').allTextContents()).join() === texts.join());
const card = (page, text) => page.locator('.question', { hasText: text });

/** Bob ignores the page's limits, as another client could. */
async function viewerOnlyVotes(stage, node, bob, ada) {
  const status = async (token, path, body) => {
    const request = { method: 'POST', headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(body) };
    return (await fetch(`${node.url}/meet/room/${path}`, request)).status;
  };
  const viewer = stage.token('bob');
  const refused = [
    ['polls/create', { id: 'p', question: 'Lunch?', options: ['Yes', 'No'] }],
    ...['notes', 'whiteboard'].map(document => ['documents/update', { document, update: 'AAA=' }]),
    ...['add', 'present', 'page', 'draw'].map(method => [`slides/${method}`, { id: 'FI_x', name: 'x.pdf' }]),
  ];
  for (const [path, body] of refused) assert.equal(await status(viewer, path, body), 403, path);
  await openActivity(ada, 'polls');
  await launchPoll(ada, 'Lunch?', ['Soup', 'Pizza']);
  await bob.click('[data-control=answer-poll]');
  await bob.getByLabel('Soup').check();
  await clickButton(bob, 'Vote');
  await ada.getByText('1 person voted').waitFor();
  assert.equal(await bob.getByRole('button', { name: /^(New poll|React)$/ }).count(), 0);

  await ada.evaluate(() => {
    window.topics = [];
    window.starling.room.engine.on('dataPacketReceived', ({ value, participantIdentity }) => {
      if (participantIdentity === 'bob' && value.value.topic) window.topics.push(value.value.topic);
    });
  });
  await bob.evaluate(async () => {
    const me = window.starling.room.localParticipant;
    const payload = new TextEncoder().encode('{"reaction":"👍","x":1,"y":1}');
    for (const topic of ['starling.pointer', 'starling.gesture']) await me.publishData(payload, { reliable: true, topic });
    for (const topic of ['lk.transcription', 'lk.chat']) await me.sendText('Hello', { topic });
  });
  await ada.waitForFunction(() => window.topics.includes('lk.chat'));
  assert.deepEqual(await ada.evaluate(() => window.topics), ['lk.chat']);
}

async function tell(stage, node) {
  const open = async address => (await stage.open(`${node.url}${address}`, { viewport: DESKTOP, init: countPrompts })).page;
  const join = async (page, name) => {
    await page.getByLabel('Your name').fill(name);
    await page.click('[data-control=join]');
    await inMeeting(page);
  };
  const ada = await open(`/m/${stage.room}?mic=0`);
  await join(ada, 'Ada');
  await openActivity(ada, 'locks');
  await ada.getByRole('switch', { name: 'Webinar mode' }).check();
  await ada.locator('[data-control=questions]').waitFor();

  const bob = await open(`/meet?autojoin=1&token=${stage.token('bob', { name: 'Bob' })}`);
  await inMeeting(bob);
  const cem = await open(`/m/${stage.room}`);
  await cem.getByText("You're a viewer in this webinar.").waitFor();
  const problems = await lookAt(stage, cem, 'meet-webinar-lobby');
  await join(cem, 'Cem');
  for (const page of [bob, cem]) {
    assert.equal(await page.evaluate(() => window.prompts), 0);
    assert.equal(await page.locator('[data-control=mic], [data-control=camera], [data-control=screen]').count(), 0);
  }

  await cem.setViewportSize(PHONE);
  await ask(cem, 'Are there <b>slides</b>?');
  await awaitQuestions(cem, ['Are there <b>slides</b>?']);
  await ask(bob, 'When is the release?');
  await card(bob, 'release').getByRole('button', { name: 'Upvote' }).click();
  await awaitQuestions(cem, ['When is the release?', 'Are there <b>slides</b>?']);
  problems.push(...(await lookAt(stage, cem, 'meet-webinar-viewer')));
  await ada.click('[data-control=questions]');
  await clickButton(card(ada, 'release'), 'Mark as answered');
  await awaitQuestions(cem, ['Are there <b>slides</b>?', 'When is the release?']);
  problems.push(...(await lookAt(stage, ada, 'meet-webinar-questions')));

  await ada.click('[data-control=people]');
  await ada.getByRole('heading', { name: 'People (3)' }).waitFor();
  await ada.getByRole('heading', { name: 'Audience (2)' }).waitFor();
  assert.equal(await others(ada), '');
  problems.push(...(await lookAt(stage, ada, 'meet-webinar-audience')));
  await ada.getByLabel('Search for people').fill('bO');
  await ada.getByRole('heading', { name: 'Audience (1)' }).waitFor();
  await actOn(ada, 'Bob', 'Invite on stage');
  const mark = ada.locator('[data-person=bob] .stage-mark');
  await mark.getByText('Invited on stage').waitFor();
  await Promise.all([ada.getByText('Bob is back in the audience.').first().waitFor(), clickButton(bob, 'Stay in the audience')]);
  await mark.waitFor({ state: 'detached' });
  await ada.waitForResponse(async response => response.url().endsWith('people/search') && (await response.json()).people[0].viewer);
  await actOn(ada, 'Bob', 'Invite on stage');
  await mark.waitFor();
  await bob.reload();
  await clickButton(bob, 'Raise hand');
  await bob.getByRole('button', { name: 'Lower hand' }).waitFor();
  await clickButton(bob.locator('[data-card=stage]'), 'Unmute');
  await bob.getByRole('button', { name: 'Raise hand' }).waitFor();
  await mark.getByText('On stage', { exact: true }).waitFor();
  await bob.locator('[data-card=stage]').waitFor({ state: 'detached' });
  await until('Ada hears Bob', () => micOn(ada, 'bob'));
  await cem.locator('[data-tile="camera:bob"]').waitFor();
  await actOn(ada, 'Bob', 'Move to audience');
  await cem.locator('[data-tile="camera:bob"]').waitFor({ state: 'detached' });
  await bob.waitForFunction(() => window.starling.room.localParticipant.trackPublications.size === 0);
  const refusal = await bob.evaluate(() => window.starling.room.localParticipant.setCameraEnabled(true).then(() => 'published', String));
  assert.notEqual(refusal, 'published');

  await ada.getByLabel('Search for people').fill('cem');
  await actOn(ada, 'Cem', 'Remove Cem from the meeting');
  await clickButton(ada.getByRole('dialog').or(ada.getByRole('alertdialog')), 'Remove');
  await cem.getByText("You've been removed").waitFor();
  await viewerOnlyVotes(stage, node, bob, ada);
  assert.deepEqual(problems, []);
}

forEachMode(ROOM_MODES, () => {
  test('viewers of a webinar join without devices and ask, and a host finds them in the audience', ({ stage }) =>
    withMeeting(stage, stage.mode === 'subrooms' ? ['one', 'two', 'three'] : ['one'], FLAGS, nodes => tell(stage, nodes[0])));
});
