// A meeting of the start page keeps its waiting room and locks, and its link gives each browser one identity and no more than it should.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { awaitMembers, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import {
  actOn,
  attachFile,
  awaitConnected,
  clickButton,
  countNotes,
  download,
  followLink,
  inMeeting,
  launchPoll,
  logIn,
  newMeeting,
  openActivity,
  WITH_LOGIN,
} from '../../lib/meeting.mjs';

const NAMES = ['one', 'two', 'three'];
const BRAND = ['--set', 'meetings.name=Northfield <School>', '--set', 'meetings.color="#0a7d5a"'];
/** Compressed bytes of the first screen at most. */
const FIRST_SCREEN_BYTES = 260_000;

const identity = page => page.evaluate(() => window.starling.room.localParticipant.identity);
const heading = (page, name) => page.getByRole('heading', { name }).waitFor();
/** The status with which the node answers the page's token for a chat file. */
const fetchFile = (page, url) =>
  page.evaluate(async address => (await fetch(address, { headers: { authorization: `Bearer ${window.token}` } })).status, url);

/** Keeps the page's token, as a guest who reads the network panel would. */
function keepToken() {
  const { fetch } = window;
  window.fetch = async (...request) => {
    const response = await fetch(...request);
    if (String(request[0]).endsWith('/meet/join')) window.token = (await response.clone().json()).token;
    return response;
  };
}

async function createMeeting(ada) {
  await logIn(ada);
  await ada.getByText('Northfield <School>').waitFor();
  await newMeeting(ada, 'Maths 7B');
  await ada.getByLabel('Use a waiting room').uncheck();
  await ada.click('[data-control=save-meeting]');
  return new URL(await ada.locator('.start-link').textContent()).pathname;
}

async function arrive(page, link) {
  // Russian has the largest texts.
  await page.goto(`${link}?lang=ru`);
  await page.locator('html[lang=ru] .fixed-room').waitFor();
  const bytes = await page.evaluate(() => performance.getEntriesByType('resource').reduce((sum, entry) => sum + entry.encodedBodySize, 0));
  assert.ok(bytes > 100_000 && bytes < FIRST_SCREEN_BYTES, `the first screen has ${bytes} bytes`);

  for (const dirt of ['/', '.', '%3E?utm_source=mail', ')']) {
    await page.goto(link + dirt);
    await page.locator('.fixed-room', { hasText: /^Maths 7B$/ }).waitFor();
  }
}

async function firstLesson({ ada, bob, cem }, own, link) {
  await followLink(bob, link, 'Bob');
  await heading(bob, 'Waiting for the host');
  await followLink(ada, own, 'Ms Ada');
  for (const page of [ada, bob]) await inMeeting(page);
  assert.equal(await bob.title(), 'Maths 7B · Northfield <School>');
  await openActivity(ada, 'entry');
  await ada.selectOption('[data-control=entry-mode]', 'waiting');
  await openActivity(ada, 'locks');
  for (const name of ['Unmute themselves', 'Share their screen']) await ada.getByRole('switch', { name }).uncheck();
  await bob.getByText('The host has turned off screen sharing.').waitFor();

  await openActivity(ada, 'polls');
  await launchPoll(ada, 'Homework?', ['Yes', 'No']);
  await bob.click('[data-control=answer-poll]');
  await bob.getByLabel('No', { exact: true }).check();
  await clickButton(bob, 'Vote');
  await ada.getByText('1 person voted').waitFor();

  // The link again, under another name.
  const before = await identity(bob);
  await followLink(bob, link, 'Robert');
  await bob.getByText('The host has muted you.').waitFor();
  assert.equal(await identity(bob), before);
  await openActivity(bob, 'polls');
  await bob.getByRole('button', { name: 'Voted' }).waitFor();

  await ada.click('[data-control=chat]');
  await attachFile(ada, 'answers.txt', 'text/plain', '42');
  const file = await ada.locator('a.chat-file').getAttribute('href');
  assert.equal(await fetchFile(bob, file), 200);
  await cem.goto(link);
  await cem.evaluate(() => {
    const [room, secret] = location.pathname.split('/').slice(2);
    return fetch('/meet/join', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ room, link: secret, name: 'Cem' }),
    }).then(({ ok }) => ok);
  });
  assert.equal(await fetchFile(cem, file), 403, 'a token alone, without joining');
  await ada.evaluate(countNotes);
  await followLink(cem, link, 'Cem');
  await until('the knock has a sound', () => ada.evaluate(() => window.notesPlayed === 3));
  await heading(cem, 'The host will let you in soon');
  assert.equal(await fetchFile(cem, file), 403);
  await openActivity(ada, 'entry');
  await clickButton(ada, 'Deny Cem');
  await cem.getByText('The host denied your request to join.').waitFor();
  await ada.click('[data-control=people]');
  await actOn(ada, 'Robert', 'Remove Robert');
  await clickButton(ada, 'Remove');
  await heading(bob, "You've been removed");
  for (const page of [bob, cem]) assert.equal(await fetchFile(page, file), 403);
  await clickButton(ada, 'End for everyone');
  await clickButton(ada.getByRole('dialog'), 'End for everyone');
  await heading(ada, 'The meeting has ended');
}

async function attendance(ada, node) {
  await ada.goto(`${node.url}/meet`);
  await clickButton(ada, 'More options for Maths 7B');
  const table = String(await download(ada, () => ada.getByRole('menuitem', { name: 'Download attendance' }).click()));
  const rows = table.trimEnd().split('\r\n');
  assert.equal(rows[0], '\uFEFF"Meeting started","Name","Joined","Left","Minutes","Earlier names"');
  assert.match(rows[2], /,"Bob"$/);
  assert.deepEqual(
    rows.slice(1).map(row => row.split(',')[1]),
    ['"Ms Ada"', '"Robert"'],
    'one row for each browser, and none for Cem',
  );
}

test('a stored meeting keeps its settings, and its link makes one person of a browser', ({ stage }) =>
  withCluster(NAMES, [...WITH_LOGIN, ...BRAND], async nodes => {
    await awaitMembers(nodes);
    const open = async () => (await stage.open('about:blank', { init: keepToken })).page;
    const [ada, bob, cem] = [await open(), await open(), await open()];
    await ada.goto(`${nodes[0].url}/meet`);
    const path = await createMeeting(ada);
    await arrive(bob, nodes[1].url + path);
    await firstLesson({ ada, bob, cem }, nodes[0].url + path, nodes[1].url + path);
    await attendance(ada, nodes[0]);

    // The next lesson, in which the node that has served the teacher's page dies.
    await followLink(cem, nodes[2].url + path, 'Cem');
    await heading(cem, 'Waiting for the host');
    await followLink(ada, nodes[0].url + path, 'Ms Ada');
    await ada.getByText('Cem wants to join').waitFor();
    await ada.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await ada.click('[data-control=admit]');
    await inMeeting(cem);
    assert.equal(await cem.evaluate(() => window.starling.room.localParticipant.attributes['starling.locks']), 'screen');
    process.kill(nodes[0].pid, 'SIGKILL');
    await until('the page notices', () => ada.locator('.meeting:not([data-link=up])').count());
    await ada.locator('.meeting[data-link=up]').waitFor();
    await awaitConnected([ada, cem]);
    await ada.click('[data-control=invite]');
    await ada.click('[data-control=create-link]');
    await ada.getByText('Invite link copied.').waitFor();
    await followLink(bob, await ada.evaluate(() => navigator.clipboard.readText()), 'Bob');
    await ada.getByText('Bob wants to join').waitFor();
  }));
