#!/usr/bin/env node
// Measures the longest tasks of the meeting page's main thread with 49 tiles and 300 people, all of them real clients of one node.
// usage: responsiveness.mjs [people]
import { readdirSync } from 'node:fs';
import { setPriority } from 'node:os';
import { Bots } from './lib/bots.mjs';
import { Browser } from './lib/browser.mjs';
import { sleep, until } from './lib/check.mjs';
import { inMeeting, joinMeeting } from './lib/meeting.mjs';
import { Node } from './lib/node.mjs';
import { Stage } from './lib/stage.mjs';

const PEOPLE = Number(process.argv[2] ?? 300);
const CAMERAS = 48;
/** Chromium allows a page 255 WebSockets. */
const BOTS_PER_PAGE = 130;
const TASK_MS_MAX = 100;

function observeTasks() {
  localStorage.setItem('starling.tiles', '49');
  window.tasks = [];
  new PerformanceObserver(list => window.tasks.push(...list.getEntries().map(({ duration }) => duration))).observe({ type: 'longtask' });
}

/** A small picture, because the encoders of all bots share the machine with the page. */
async function publishCamera({ room, number }) {
  const canvas = Object.assign(document.createElement('canvas'), { width: 160, height: 90 });
  const context = canvas.getContext('2d');
  setInterval(() => Object.assign(context, { fillStyle: `hsl(${number * 40 + performance.now() / 50} 50% 50%)` }).fillRect(0, 0, 160, 90), 500);
  await room.localParticipant.publishTrack(canvas.captureStream().getVideoTracks()[0], { source: 'camera', simulcast: false });
}

async function fill(stage) {
  const crowds = [];
  for (let joined = 0; joined < PEOPLE - 1;) {
    const count = Math.min(joined === 0 ? CAMERAS : BOTS_PER_PAGE, PEOPLE - 1 - joined);
    const bots = await Bots.open(stage);
    await bots.join(
      stage.node,
      Array.from({ length: count }, (_, index) =>
        stage.token(`pupil-${joined + index}`, { name: `Pupil ${joined + index}`, video: { canUpdateOwnMetadata: true } }),
      ),
    );
    crowds.push(bots);
    joined += count;
  }
  await crowds[0].each(publishCamera);
  // Otherwise the bots would take seconds for the updates of one another.
  for (const bots of crowds) await bots.each(({ room }) => void (room.engine.client.onParticipantUpdate = () => undefined));
  return crowds[0];
}

/** A participant does not share a machine with the server and the class, so these get only the time that the page leaves. */
async function yieldToPage(backstage) {
  const { page } = await backstage.open('about:blank');
  const { processInfo } = await (await page.context().browser().newBrowserCDPSession()).send('SystemInfo.getProcessInfo');
  for (const pid of [backstage.node.pid, ...processInfo.map(({ id }) => id)])
    for (const thread of readdirSync(`/proc/${pid}/task`)) setPriority(Number(thread), 19);
}

async function measure(stage, backstage) {
  const cameras = await fill(backstage);
  const page = await joinMeeting(stage, stage.node, 'Ada', {
    mic: '0',
    video: { roomAdmin: true },
    viewport: { width: 1920, height: 1080 },
    init: observeTasks,
  });
  const count = (selector, wanted) =>
    until(`${wanted} of ${selector}`, () => page.evaluate(([s, n]) => document.querySelectorAll(s).length >= n, [selector, wanted]), undefined, 500);
  const press = selector => page.evaluate(found => void setTimeout(() => document.querySelector(found).click()), selector);
  const steps = {
    joining: () => inMeeting(page).then(() => count('.tile.playing', CAMERAS)),
    'ten quiet seconds': () => sleep(10_000),
    'opening People': () => press('[data-control=people]').then(() => count('[data-person]', PEOPLE)),
    'scrolling People': () => page.mouse.move(1700, 500).then(() => page.mouse.wheel(0, 6000)),
    '48 raised hands': () =>
      cameras
        .each(({ room }) => room.engine.client.sendUpdateLocalMetadata('', '', { 'starling.hand': String(Date.now()) }))
        .then(() => count('.person-hand', CAMERAS)),
    'opening the chat': () => press('[data-control=chat]').then(() => count('[data-control=chat-to] option', PEOPLE)),
    '48 messages': () =>
      cameras
        .each(async ({ room }) => void (await room.localParticipant.sendText('Hello', { topic: 'lk.chat' })))
        .then(() => count('.chat-row', CAMERAS)),
    'next page of tiles': () => press('.pager button:last-of-type').then(() => count('.tile:not(.playing)', 49)),
    'first page again': () => press('.pager button').then(() => count('.tile.playing', CAMERAS)),
  };
  const rows = [];
  for (const [step, run] of Object.entries(steps)) {
    await run();
    if (step === 'joining') await yieldToPage(backstage);
    await sleep(2000);
    const tasks = await page.evaluate(() => window.tasks.splice(0));
    rows.push({
      step,
      'longest task, ms': tasks.length ? Math.max(...tasks) : '< 50',
      'tasks over 100 ms': tasks.filter(ms => ms > TASK_MS_MAX).length,
    });
  }
  console.table(rows);
  return rows.slice(1).every(row => row['tasks over 100 ms'] === 0);
}

const [browser, botBrowser, node] = [await Browser.open(), await Browser.open(), await Node.open()];
const stage = new Stage({ browser, node, room: 'responsiveness' });
const backstage = new Stage({ browser: botBrowser, node, room: stage.room });
try {
  process.exitCode = (await measure(stage, backstage)) ? 0 : 1;
} finally {
  await botBrowser.close();
  await stage.close();
  await node.stop();
  await browser.close();
}
