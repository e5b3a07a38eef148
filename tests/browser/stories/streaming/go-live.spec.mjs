// A host goes live to an RTMP server. Everybody sees "Live", also after joining late and after the room's host has died, and the controls
// of recordings leave the stream alone. The admin page stops it.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { until } from '../../lib/check.mjs';
import { awaitMembers, getAdmin, moveRoom, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { awaitConnected, confirmed, inMeeting, joinMeeting, killHost, lookAt, openActivity } from '../../lib/meeting.mjs';
import { needProgram } from '../../lib/needs.mjs';
import { reservePorts } from '../../lib/ports.mjs';

const NAMES = ['one', 'two', 'three'];
const KEY = 'key-HIDDEN-0123456789';
// Streams reserve CPU of the declared capacity. Only the first node composes, and it survives.
const flags = name => ['--capacity', '16000m,1000Mbps', ...(name === 'one' ? [] : ['--roles', 'room,record'])];

const awaitSigns = (pages, expected) =>
  Promise.all(
    pages.map(page =>
      until(
        `the signs are "${expected}"`,
        async () => (await page.locator('.live-sign:visible, .recorded:visible').allTextContents()).join() === expected,
      ),
    ),
  );

async function tell(stage, nodes, server, receive) {
  const join = async (name, video) => {
    const page = await joinMeeting(stage, nodes[0], name, { video, mic: '0' });
    await inMeeting(page);
    return page;
  };
  const ada = await join('Ada', { roomRecord: true });
  await moveRoom(nodes[0], stage.room, 'two');
  await openActivity(ada, 'live');
  await ada.getByLabel('Stream to').selectOption('custom');
  const start = async url => {
    await ada.getByLabel('Server URL').fill(url);
    await ada.locator('[name=key]').fill(KEY);
    await ada.click('[data-control=start-stream]');
  };
  await start('http://nonsense');
  await ada.getByText("That didn't work").waitFor();
  await start(server);
  await ada.locator('[data-stream=failed] p').waitFor();
  const problems = await lookAt(stage, ada, 'live-failed');
  await awaitSigns([ada], '');

  const received = receive();
  await start(server);
  await ada.locator('[data-stream=live]').waitFor();
  await until('the server receives pictures', received);
  problems.push(...(await lookAt(stage, ada, 'live')));
  const kept = await ada.evaluate(() =>
    JSON.stringify([localStorage, sessionStorage, document.body.textContent, document.querySelector('[name=key]')?.value]),
  );
  assert.ok(!kept.includes('HIDDEN'));
  await ada.keyboard.press('Escape');
  const bob = await join('Bob');
  await bob.getByRole('alert').getByText('This meeting is being live streamed.').waitFor();
  await bob.click('[data-control=dismiss-signs]');
  const { page: lobby } = await stage.open(`${nodes[0].url}/meet?cam=0&mic=0&token=${stage.token('dora')}`);
  await lobby.getByText('This meeting is being live streamed.').waitFor();
  await lobby.close();
  await awaitSigns([ada, bob], 'Live');

  await ada.click('[data-control=record]');
  await ada.click('[data-control=start-recording]');
  await awaitSigns([ada, bob], 'Live,Recording');
  await bob.getByRole('alert').getByText('This meeting is being recorded and live streamed.').waitFor();
  problems.push(...(await lookAt(stage, bob, 'live-recorded')));
  await ada.click('[data-control=pause]');
  await Promise.all([awaitSigns([ada], 'Live,Recording paused'), awaitSigns([bob], 'Live')]);
  await ada.click('[data-control=record]');
  await awaitSigns([ada, bob], 'Live');

  // If its node died before that, the stopped recording would still be listed as paused.
  await until('the file is ready', async () => (await getAdmin(nodes[0], 'recordings')).recordings.some(({ status }) => status === 'complete'));
  await moveRoom(nodes[0], stage.room, 'three');
  // A node refuses a room that it is still handing over.
  await until('the room returns', () => moveRoom(nodes[0], stage.room, 'two').then(() => true));
  await awaitSigns([ada, bob], 'Live');
  await killHost(nodes, NAMES, stage.room);
  await awaitConnected([ada, bob]);
  const cem = await join('Cem');
  await awaitSigns([ada, bob, cem], 'Live');
  await openActivity(ada, 'live');
  await confirmed(ada, 'stop-stream');
  await awaitSigns([ada, bob, cem], '');

  // The stopped stream still tries to deliver its last seconds, and would use up the next receiver.
  const isOver = ({ status }) => ['complete', 'failed', 'aborted'].includes(status);
  await until('the stream has ended', async () => (await getAdmin(nodes[0], 'recordings')).recordings.every(isOver));
  receive();
  const { page: admin } = await stage.open(`${nodes[0].url}/admin/rooms/${stage.room}`);
  const press = name => admin.getByRole('button', { name, exact: true }).last().click();
  await press('Go live');
  await admin.getByLabel('Server URL').fill(server);
  await admin.getByLabel('Stream key').fill(KEY);
  await stage.screenshot(admin, 'admin-go-live');
  await press('Go live');
  await awaitSigns([bob], 'Live');
  await admin.locator('.status-bar').getByText('room', { exact: true }).waitFor();
  assert.doesNotMatch(await admin.locator('.status-bar').textContent(), /composing/);
  await press('Record');
  await awaitSigns([bob], 'Live,Recording');
  await stage.screenshot(admin, 'admin-live');
  await press('Stop recording');
  await awaitSigns([bob], 'Live');
  await press('Stop stream');
  await press('Stop stream');
  await awaitSigns([ada, bob, cem], '');
  assert.ok(!JSON.stringify(await getAdmin(nodes[0], 'events')).includes('HIDDEN'));
  assert.deepEqual(problems, []);
}

test.beforeEach(() => needProgram('ffmpeg'));

test('a host goes live, and everybody sees it', async ({ stage }) => {
  const server = `rtmp://127.0.0.1:${reservePorts()}/live`;
  const receivers = [];
  /** Accepts one stream; the result tells whether packets have arrived. */
  const receive = () => {
    const words = ['-v', 'quiet', '-listen', '1', '-i', `${server}/${KEY}`, '-c', 'copy', '-f', 'framecrc', '-'];
    const receiver = spawn('ffmpeg', words, { stdio: ['ignore', 'pipe', 'ignore'] });
    receivers.push(receiver);
    let hasPackets = false;
    receiver.stdout.on('data', () => (hasPackets = true));
    return () => hasPackets;
  };
  try {
    await withCluster(NAMES, flags, async nodes => {
      await awaitMembers(nodes);
      await tell(stage, nodes, server, receive);
    });
  } finally {
    for (const receiver of receivers) receiver.kill('SIGKILL');
  }
});
