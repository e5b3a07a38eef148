// A whole lesson on three nodes: a teacher, a pupil on a phone, a pupil in Firefox, and 27 bots who vote and chat at the same time.
import assert from 'node:assert/strict';
import { Bots } from '../../lib/bots.mjs';
import { until } from '../../lib/check.mjs';
import { awaitMembers, getAdmin, moveRoom, withCluster } from '../../lib/cluster.mjs';
import { Firefox } from '../../lib/firefox.mjs';
import { test } from '../../lib/fixtures.mjs';
import {
  awaitConnected,
  awaitRoom,
  clickButton,
  closeBreakouts,
  download,
  followLink,
  hostOf,
  inMeeting,
  launchPoll,
  logIn,
  openActivity,
  PHONE,
  say,
  WITH_LOGIN,
} from '../../lib/meeting.mjs';
import { needFirefox } from '../../lib/needs.mjs';
import { awaitSlide, BLUE, drawAcross, GREEN, presentPdf, RED, shareOfColour } from '../../lib/pdf.mjs';

const NAMES = ['one', 'two', 'three'];
const BOTS = 27;
const PUPILS = BOTS + 2;
const COMPOSED_MS = 240_000;

/** Clicks an element in Firefox, whose driver has no locators. */
const click = (page, selector) =>
  page.until(selector, found => Boolean(document.querySelector(found)) && (document.querySelector(found).click() ?? true), selector);
const shows = (page, text) => page.until(text, wanted => document.body.innerText.includes(wanted), text);

async function arrive({ stage, nodes, firefox }) {
  const { page: teacher } = await stage.open(`${nodes[0].url}/meet`);
  await logIn(teacher);
  await teacher.click('[data-control=new-meeting]');
  await teacher.getByLabel('Title', { exact: true }).fill('Maths 7B');
  await teacher.click('[data-control=save-meeting]');
  const path = new URL(await teacher.locator('.start-link').textContent()).pathname;
  const [room, link] = path.split('/').slice(2);

  const { page: phone } = await stage.open('about:blank', { viewport: PHONE, colorScheme: 'dark' });
  await followLink(phone, nodes[1].url + path, 'ليلى الحسن');
  await phone.getByRole('heading', { name: 'Waiting for the host' }).waitFor();
  const fox = await firefox.page(`${nodes[2].url}${path}?cam=0&mic=0&name=Jonas`);
  await click(fox, '[data-control=join]');
  const tokenOf = async number => {
    const body = JSON.stringify({ room, link, name: number === 1 ? '=1+1' : `Pupil ${number}` });
    return (await (await fetch(`${nodes[1].url}/meet/join`, { method: 'POST', headers: { 'content-type': 'application/json' }, body })).json()).token;
  };
  const bots = await Bots.open(stage);
  await bots.join(nodes[1], await Promise.all(Array.from({ length: BOTS }, (_, index) => tokenOf(index + 1))));

  await followLink(teacher, nodes[0].url + path, 'Ms Ada');
  await teacher.getByText(`${PUPILS} people want to join`).waitFor();
  await teacher.click('[data-control=admit]');
  await inMeeting(phone);
  await shows(fox, `${PUPILS + 1} people`);
  return { teacher, phone, fox, bots, room };
}

async function present({ stage, teacher, phone, fox }) {
  await presentPdf(teacher, [BLUE, GREEN]);
  await teacher.click('[data-control=record]');
  await teacher.getByText('The whiteboard appears only while someone presents it').waitFor();
  await teacher.getByRole('combobox', { name: 'Layout' }).selectOption('single-speaker');
  await teacher.click('[data-control=start-recording]');
  await phone.locator('.recorded[data-recording=on]').waitFor();
  for (const page of [teacher, phone]) await page.click('[data-control=dismiss-signs]');
  for (const page of [phone, fox]) await awaitSlide(page, BLUE);
  await clickButton(teacher, 'Next slide');
  await drawAcross(teacher, '.slide canvas').then(() => awaitSlide(phone, GREEN));
  await drawAcross(teacher, '.slide canvas', 0.4);
  for (const page of [phone, fox]) await awaitSlide(page, RED, 0.0003);
  await stage.screenshot(teacher, 'lesson-presenter');
  await stage.screenshot(phone, 'lesson-slide-phone');
}

/** The bots vote and chat while the pupil on the phone has selected an option, and the room's host dies in between. */
async function vote({ stage, nodes, teacher, phone, fox, bots, room }) {
  await openActivity(teacher, 'polls');
  await launchPoll(teacher, 'What is 7 × 8?', ['54', '56']);
  await phone.click('[data-control=answer-poll]');
  await phone.getByLabel('56').check();
  await bots.each(async ({ room, url, token, number }) => {
    const ask = async (method, body) =>
      (
        await fetch(`${url}/meet/room/polls/${method}`, { method: 'POST', headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(body) })
      ).json();
    const [{ id }] = (await ask('list', {})).polls;
    await Promise.all([
      ask('vote', { id, choices: [number % 3 === 0 ? 0 : 1] }),
      room.localParticipant.sendText(`Answer ${number}`, { topic: 'lk.chat' }),
    ]);
  });
  await phone.getByText(`${BOTS} people voted`).waitFor();
  await teacher.click('[data-control=record]');
  await phone.locator('.recorded').waitFor({ state: 'hidden' });
  await teacher.click('[data-control=chat]');
  await teacher.getByText('The recording is ready').waitFor({ timeout: COMPOSED_MS });

  // The third node also serves the page in Firefox.
  if ((await hostOf(nodes, NAMES, room)) !== nodes[2]) await moveRoom(nodes[0], room, 'three');
  await until('the room is on the third node', async () => (await hostOf(nodes, NAMES, room)) === nodes[2]);
  await say(teacher, 'Two are missing');
  await until('the room has a standby', async () => (await getAdmin(nodes[0], 'rooms')).rooms.find(({ name }) => name === room).standby);
  process.kill(nodes[2].pid, 'SIGKILL');
  assert.ok(await phone.getByLabel('56').isChecked(), 'the votes of others leave the selection');
  await clickButton(phone, 'Vote');
  await click(fox, '[data-control=answer-poll]');
  await click(fox, '.poll-option:nth-of-type(2) input');
  await click(fox, '.poll button[type=submit]:enabled');
  await openActivity(teacher, 'polls');
  await teacher.getByText(`${PUPILS} people voted`).waitFor();
  assert.deepEqual(await teacher.locator('.poll-votes').allTextContents(), ['9', '20']);
  await awaitConnected([teacher, phone, fox]);
  await clickButton(teacher, 'Previous slide');
  for (const page of [phone, fox]) await awaitSlide(page, BLUE);
  await stage.screenshot(phone, 'lesson-poll-phone');
  await clickButton(teacher, 'Stop presenting');
}

async function groups({ stage, teacher, phone, fox, bots, room }) {
  await openActivity(teacher, 'notes');
  await teacher.getByLabel('Shared notes').fill('7 × 8 = 56');
  await openActivity(phone, 'notes');
  await openActivity(teacher, 'breakouts');
  await teacher.getByLabel('Number of rooms').fill('5');
  await until('the panel lists everybody', async () => (await teacher.getByLabel(/^Room for/).count()) === PUPILS + 1);
  await teacher.click('[data-control=breakouts-random]');
  await teacher.click('[data-control=breakouts-open]');
  await phone.locator('[data-control=breakout-back]').waitFor({ state: 'attached' });
  await shows(fox, 'Return to main room');
  await until('all bots are in groups', async () =>
    (await bots.each(({ room }) => room.state === 'connected' && room.name.includes('/breakout-'))).every(Boolean),
  );
  await phone.getByLabel('Shared notes').fill('Our group');
  await stage.screenshot(teacher, 'lesson-breakouts');
  await closeBreakouts(teacher);
  for (const page of [phone, fox]) await awaitRoom(page, room);
  await teacher.locator('.count', { hasText: `${PUPILS + 1} people` }).waitFor();
  await until('the notes of the class are whole', async () => (await phone.getByLabel('Shared notes').inputValue()) === '7 × 8 = 56');
}

/** The bots ignore the lock, and then raise a hand, which arrives after any message of theirs. */
async function lock({ stage, teacher, phone, bots }) {
  await openActivity(teacher, 'locks');
  await teacher.getByRole('switch', { name: 'Send chat messages' }).uncheck();
  await phone.click('[data-control=chat]');
  await phone.locator('.chat-left', { hasText: 'The host has turned off chat for you.' }).waitFor();
  await until('all bots are connected', async () => (await bots.each(({ room }) => room.state === 'connected')).every(Boolean));
  await bots.each(async ({ room: { localParticipant: me } }) => {
    await me.sendText('In spite of the lock', { topic: 'lk.chat' });
    await me.publishData(new TextEncoder().encode(JSON.stringify({ hand: String(Date.now()) })), { reliable: true, topic: 'starling.gesture' });
  });
  await teacher.click('[data-control=people]');
  await until('all hands are up', async () => (await teacher.locator('.person-hand').count()) === BOTS);
  await stage.screenshot(teacher, 'lesson-people');
  await teacher.click('[data-control=chat]');
  for (const page of [teacher, phone]) await until('the chat has all answers', async () => (await page.getByText(/^Answer \d+$/).count()) === BOTS);
  assert.equal(await teacher.getByText('In spite of the lock').count(), 0);
}

async function afterwards({ stage, teacher, phone, nodes }) {
  await teacher.click('[data-control=people]');
  await clickButton(teacher, 'End for everyone');
  assert.equal(String(await download(teacher, () => teacher.click('[data-save=notes]'))), '7 × 8 = 56');
  await clickButton(teacher.getByRole('dialog'), 'End for everyone');
  await phone.getByText('The host ended the meeting.').waitFor();

  await teacher.goto(`${nodes[0].url}/meet`);
  await clickButton(teacher, 'More options for Maths 7B');
  const table = String(await download(teacher, () => teacher.getByRole('menuitem', { name: 'Download attendance' }).click()));
  assert.equal(table.trimEnd().split('\r\n').length, 1 + PUPILS + 1, table);
  for (const name of ['"ليلى الحسن"', '"Jonas"', '"Ms Ada"', `"'=1+1"`]) assert.ok(table.includes(name), `${name} is missing in\n${table}`);
  await stage.screenshot(teacher, 'lesson-start-page');

  await teacher.getByRole('link', { name: 'Open' }).click();
  await teacher.locator('video').waitFor({ timeout: 300_000 });
  await until('the recording has a length', () => teacher.locator('video').evaluate(video => video.duration > 1));
  await teacher.locator('video').evaluate(video => new Promise(onseeked => Object.assign(video, { onseeked, currentTime: video.duration - 0.5 })));
  await stage.screenshot(teacher, 'lesson-recording');
  assert.ok((await teacher.evaluate(shareOfColour, ['video', GREEN, 45])) > 0.1, 'the recording shows the second page');
  assert.ok((await teacher.evaluate(shareOfColour, ['video', RED, 70])) > 0.0001, 'the recording shows the pen');
}

test.slow();

test('a class of thirty has a lesson, during which the host of the room dies', async ({ stage }) => {
  needFirefox();
  await withCluster(NAMES, WITH_LOGIN, async nodes => {
    await awaitMembers(nodes);
    const firefox = await Firefox.open();
    try {
      const lesson = { stage, nodes, ...(await arrive({ stage, nodes, firefox })) };
      for (const part of [present, vote, groups, lock, afterwards]) await part(lesson);
    } finally {
      await firefox.close();
    }
  });
});
