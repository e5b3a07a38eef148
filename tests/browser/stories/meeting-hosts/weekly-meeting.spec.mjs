// A weekly meeting on three nodes, from its invitation to its deletion, with a killed host in the middle.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { awaitMembers, getAdmin, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import {
  actOn,
  attachFile,
  awaitConnected,
  clickButton,
  download,
  followLink,
  inMeeting,
  killHost,
  launchPoll,
  logIn,
  lookAt,
  newMeeting,
  openActivity,
  say,
  WITH_LOGIN,
} from '../../lib/meeting.mjs';
import { SPEAKING, withTranscription } from '../../lib/transcription.mjs';

const NAMES = ['one', 'two', 'three'];
const TITLE = 'Weekly <b>sync</b>';
const PROCESSED_MS = 200_000;

const part = (page, name) => page.locator(`[data-part=${name}]`);

/** Returns the path of the guest link. */
async function schedule(ada) {
  await logIn(ada);
  await newMeeting(ada, TITLE);
  await ada.getByLabel('Use a waiting room').uncheck();
  await ada.getByLabel('Set a date').check();
  await ada.getByLabel('Date and time').fill('2090-01-02T10:00');
  await ada.selectOption('[name=zone]', 'Europe/Berlin');
  await ada.selectOption('[name=repeat]', 'week');
  await ada.getByLabel('Thu', { exact: true }).check();
  await ada.click('[data-control=save-meeting]');
  const text = await ada.inputValue('[name=invitation]');
  assert.match(text, /Monday, January 2, 2090, 10:00\s–\s11:00\sAM \(Europe\/Berlin\)\nWeekly on Monday and Thursday/);
  const { pathname } = new URL(/http\S+/.exec(text)[0]);
  const file = String(await download(ada, () => ada.getByRole('link', { name: 'Add to calendar' }).click())).replaceAll('\r\n ', '');
  assert.ok(file.includes('BYDAY=MO,TH') && file.includes(pathname), file);
  return pathname;
}

/** Returns the guest's link to the recording. */
async function hold({ ada, bob, nodes, endpoint }, path) {
  const bobSays = text => {
    endpoint.answer = text;
    return ada.locator('.caption', { hasText: text }).first().waitFor();
  };
  await followLink(ada, nodes[0].url + path, 'Ada');
  await inMeeting(ada);
  await ada.click('[data-control=record]');
  await ada.getByRole('combobox', { name: 'Layout' }).selectOption('audio-only');
  await ada.check('[name=share]');
  await ada.click('[data-control=start-recording]');
  await bob.goto(`${nodes[1].url}${path}?cam=0&name=Bob`);
  await bob.getByText('The chat and other data are kept').click();
  for (const notice of ['polls and questions are kept (90 days)', 'being recorded', 'Scheduled for']) await bob.getByText(notice).waitFor();
  await bob.click('[data-control=join]');
  const [recording] = await until('Bob has the link', () =>
    bob.evaluate(() => /\/r\/EG_\w+\/[\w-]+/.exec(sessionStorage.getItem('starling.recordings'))),
  );
  await ada.click('[data-control=captions]');
  await openActivity(ada, 'polls');
  await launchPoll(ada, 'Ship it?', ['Yes', 'No']);
  await bob.click('[data-control=answer-poll]');
  await bob.getByLabel('Yes', { exact: true }).check();
  await clickButton(bob, 'Vote');
  await bob.click('[data-control=chat]');
  await say(bob, '<i>before</i> the crash');
  await attachFile(bob, 'plan.txt', 'text/plain', '42');
  await ada.click('[data-control=people]');
  await actOn(ada, 'Bob', 'Send private message');
  await say(ada, 'between us');
  await openActivity(ada, 'notes');
  await ada.fill('.notes-text', 'Decided: ship it');
  await bobSays('Before.');

  await killHost(nodes, NAMES, path.split('/')[2]);
  await awaitConnected([ada, bob]);
  await say(bob, 'after the crash');
  for (const text of ['After.', 'Goodbye.']) await bobSays(text);
  endpoint.answer = 400;
  await ada.click('[data-control=people]');
  await clickButton(ada, 'End for everyone');
  await ada.getByText('under Past meetings').waitFor();
  await clickButton(ada.getByRole('dialog'), 'End for everyone');
  await bob.getByRole('heading', { name: 'The meeting has ended' }).waitFor();
  return recording;
}

async function assertContent(page) {
  await page.getByRole('heading', { name: TITLE }).waitFor();
  await part(page, 'recording').getByText('Approved.').first().waitFor({ timeout: PROCESSED_MS });
  await until('the recording plays', () => page.locator('video').evaluate(video => video.duration > 8));
  assert.deepEqual(await part(page, 'chat').locator('.past-text').allTextContents(), [
    '<i>before</i> the crash',
    'plan.txt (2 bytes)',
    'after the crash',
  ]);
  assert.match(await part(page, 'notes').innerText(), /Decided: ship it/);
  assert.match(await part(page, 'polls').innerText(), /Yes\s1 vote\sNo\s0 votes/);
}

/** The addresses of everything that belongs to the file of a recording. */
const filesOf = file => ['', '/status', '/transcript.json', '/transcript.vtt', '/transcript.txt'].map(route => file.replace('?', `${route}?`));

/** Shares the page. Returns the addresses from which the reader has its content. */
async function share(ada, reader) {
  await ada.click('[data-control=create-link]');
  await reader.goto(await ada.inputValue('[name=past-link]'));
  await assertContent(reader);
  assert.equal(await reader.locator('[data-part=attendance], [data-control=delete-past]').count(), 0);
  const [room, id, link] = new URL(reader.url()).pathname.split('/').slice(2);
  return [`/meet/past/${room}/${id}?link=${link}`, ...filesOf(await reader.getAttribute('video', 'src'))];
}

async function assertAnswers(nodes, paths, statuses) {
  for (const url of nodes.flatMap(node => paths.map(path => node.url + path))) {
    const response = await fetch(url);
    await response.arrayBuffer();
    assert.ok(statuses.includes(response.status), `${url}: ${response.status}`);
  }
}

async function tell(stage, nodes, endpoint) {
  await awaitMembers(nodes);
  const { page: ada } = await stage.open(`${nodes[0].url}/meet`);
  const { page: bob } = await stage.open('about:blank', { init: SPEAKING });
  const path = await schedule(ada);
  const guests = filesOf((await hold({ ada, bob, nodes, endpoint }, path)).replace(/\/r\/(\w+)\//, '/recordings/$1?link='));
  const alive = nodes.filter(node => !node.exit);

  await ada.goto(`${alive[0].url}/meet`);
  await ada.getByRole('link', { name: 'Open' }).click();
  await ada.getByText('Parts of the transcript are missing').waitFor({ timeout: PROCESSED_MS });
  endpoint.answer = 'Approved.';
  await clickButton(ada, 'Try again');
  await assertContent(ada);
  assert.deepEqual(await part(ada, 'attendance').locator('bdi').allTextContents(), ['Ada', 'Bob']);
  assert.deepEqual(await lookAt(stage, ada, 'past-meeting'), []);

  await ada.click('[data-control=share-past]');
  const first = [...guests, ...(await share(ada, bob)), await ada.getAttribute('video', 'src')];
  await assertAnswers(alive, first, [200]);
  await ada.click('[data-control=stop-sharing]');
  const second = [
    ...(await share(ada, bob)),
    await ada.getAttribute('video', 'src'),
    path.replace(/\/m\/(.+)\//, '/meet/meetings/$1/calendar.ics?link='),
  ];
  await assertAnswers(alive, first, [401, 404]);
  await assertAnswers(alive, second, [200]);

  await ada.goto(`${alive[1].url}/meet`);
  await clickButton(ada, `More options for ${TITLE}`);
  await ada.getByRole('menuitem', { name: 'Delete' }).click();
  await clickButton(ada, 'Delete');
  for (const text of ['No meetings yet', 'Your meetings appear here']) await ada.getByText(text).waitFor();
  await assertAnswers(alive, [...first, ...second], [401, 404, 410]);
  for (const kind of ['recordings', 'reports', 'files']) assert.deepEqual((await getAdmin(alive[0], kind))[kind], []);
  await bob.reload();
  await bob.getByText("This meeting isn't shared, or has been deleted.").waitFor();
  await bob.goto(alive[0].url + path);
  await bob.getByText('This link is no longer valid').waitFor();
}

test('a weekly meeting is scheduled, outlives its host, is shared and leaves nothing when deleted', ({ stage }) =>
  withTranscription(endpoint => withCluster(NAMES, [...WITH_LOGIN, ...endpoint.args], nodes => tell(stage, nodes, endpoint))));
