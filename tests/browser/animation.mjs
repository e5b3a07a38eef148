// Records the README's animation: the meeting page beside the admin page, while the room's host is killed. Nodes, browsers and
// timing are real; only the cameras are drawn.
//
// usage: node animation.mjs [FILE.gif]
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Browser } from './lib/browser.mjs';
import { sleep, until } from './lib/check.mjs';
import { awaitMembers, getAdmin, withCluster } from './lib/cluster.mjs';
import { accessToken } from './lib/token.mjs';

const OUTPUT = path.resolve(process.argv[2] ?? path.join(import.meta.dirname, '../../docs/images/failover.gif'));
const NODES = ['one', 'two', 'three'];
const ROOM = 'demo';
/** The animation shows the page of the first person. */
const PEOPLE = ['Ada', 'Bob', 'Cem'];
const MEETING_SIZE = { width: 720, height: 520 };
const ADMIN_SIZE = { width: 800, height: 520 };
const WIDTH = 1100;
const FRAMES_PER_SECOND = 10;
const BEFORE_S = 3;
const AFTER_S = 6;
/** The standby has a checkpoint about a second after the last negotiation, and the notices about joins have to disappear. */
const SETTLE_MS = 8_000;
/** Ada's own camera moves whatever the nodes do, so a longer pause of her whole page comes from a busy machine. */
const STALL_MAX_S = 0.4;
const TAKES_MAX = 3;

/** Runs in a page: replaces the camera with a figure that keeps swaying and waving, so that a pause of the video is easy to see. */
function drawCamera() {
  const looks = {
    Ada: { wall: '#3d4f8f', figure: '#c9d3f5', beat: 2.3 },
    Bob: { wall: '#1f6f62', figure: '#bfe8df', beat: 2.9 },
    Cem: { wall: '#8a4a2b', figure: '#f3d3c0', beat: 3.4 },
  };
  const { wall, figure, beat } = looks[new URLSearchParams(location.search).get('name')];
  const getUserMedia = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices);

  function draw(context) {
    const phase = (performance.now() / 1000) * beat;
    const sway = 8 * Math.sin(phase);
    const wave = 0.35 + 0.4 * Math.sin(2 * phase);
    context.fillStyle = wall;
    context.fillRect(0, 0, 320, 180);

    const head = new Path2D();
    head.ellipse(160 + sway, 70, 28, 32, sway / 60, 0, 2 * Math.PI);
    const shoulders = new Path2D();
    shoulders.ellipse(160 + sway / 2, 180, 62, 70, 0, 0, 2 * Math.PI);
    context.fillStyle = figure;
    context.fill(head);
    context.fill(shoulders);

    context.strokeStyle = figure;
    context.lineWidth = 20;
    context.lineCap = 'round';
    context.lineJoin = 'round';
    context.beginPath();
    context.moveTo(195, 140);
    context.lineTo(238, 146);
    context.lineTo(238 + 56 * Math.sin(wave), 146 - 56 * Math.cos(wave));
    context.stroke();
  }

  navigator.mediaDevices.getUserMedia = async constraints => {
    if (!constraints.video) return getUserMedia(constraints);
    const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 });
    const context = canvas.getContext('2d');
    setInterval(() => draw(context), 1000 / 15);
    return canvas.captureStream();
  };
}

async function placement(node) {
  const { rooms } = await getAdmin(node, 'rooms');
  return rooms.find(room => room.name === ROOM);
}

/** Creates the room before anybody joins, so that the pages can be opened at a node other than its host. */
async function createRoom(node) {
  const response = await fetch(`${node.url}/twirp/livekit.RoomService/CreateRoom`, {
    method: 'POST',
    headers: { authorization: `Bearer ${accessToken({ video: { roomCreate: true } })}`, 'content-type': 'application/json' },
    body: JSON.stringify({ name: ROOM }),
  });
  assert.equal(response.status, 200, await response.text());
  return until('the room has a host', () => placement(node));
}

async function join(browser, node, name) {
  const query = new URLSearchParams({ room: ROOM, name, autojoin: '1', mic: '0', theme: 'dark' });
  const { page } = await browser.page(`${node.url}/meet?${query}`, {
    policy: { only: 'udp' },
    init: drawCamera,
    viewport: MEETING_SIZE,
    colorScheme: 'dark',
  });
  return page;
}

/** Waits until every tile has shown further frames. */
async function everybodyMoves(page) {
  const frames = () => page.$$eval('.tile video', videos => videos.map(video => video.getVideoPlaybackQuality().totalVideoFrames));
  const before = await until('every tile has a video', async () => {
    const counts = await frames();
    return counts.length === PEOPLE.length && counts;
  });
  await until('every video plays', async () => (await frames()).every((count, index) => count > before[index] + 5));
}

const sessions = page => page.evaluate(() => [...window.starling.room.remoteParticipants.values()].map(person => person.sid).sort());

/** Collects the frames that a page paints, with their Unix time in seconds, until `stop` is called. */
async function film(page) {
  const frames = [];
  const session = await page.context().newCDPSession(page);
  session.on('Page.screencastFrame', ({ data, metadata, sessionId }) => {
    frames.push({ data, time: metadata.timestamp });
    // A frame can arrive while the page closes.
    session.send('Page.screencastFrameAck', { sessionId }).catch(() => {});
  });
  await session.send('Page.startScreencast', { format: 'jpeg', quality: 95 });
  await until('the page has painted a frame', () => frames.length);
  return { frames, stop: () => session.send('Page.stopScreencast') };
}

/** Holds the meeting, kills its host, and returns the frames of both pages. */
async function record(browser, nodes) {
  await awaitMembers(nodes);
  const { host } = await createRoom(nodes[0]);
  const victim = nodes[NODES.indexOf(host)];
  const entry = nodes.find(node => node !== victim);

  const pages = [];
  for (const name of PEOPLE) pages.push(await join(browser, entry, name));
  const [meetingPage] = pages;
  const { page: adminPage } = await browser.page(`${entry.url}/admin/`, { viewport: ADMIN_SIZE, colorScheme: 'dark' });
  await adminPage.locator('.source[data-phase=live]').waitFor();
  await everybodyMoves(meetingPage);
  await until('the room has a standby', async () => (await placement(entry)).standby);
  await sleep(SETTLE_MS);
  const sessionsBefore = await sessions(meetingPage);

  const meeting = await film(meetingPage);
  const admin = await film(adminPage);
  await sleep((BEFORE_S + 1) * 1000);
  const killed = Date.now() / 1000;
  process.kill(victim.pid, 'SIGKILL');
  await sleep(AFTER_S * 1000);
  await Promise.all([meeting.stop(), admin.stop()]);

  await adminPage.locator(`[data-node=${host}][data-state=dead]`).waitFor();
  await everybodyMoves(meetingPage);
  assert.deepEqual(await sessions(meetingPage), sessionsBefore, 'everybody has kept their session');
  return { meeting: meeting.frames, admin: admin.frames, killed, host, successor: (await placement(entry)).host };
}

function longestStall({ meeting, killed }) {
  const start = killed - BEFORE_S;
  const end = killed + AFTER_S;
  const times = [start, ...meeting.map(frame => frame.time).filter(time => time > start && time < end), end];
  return Math.max(...times.slice(1).map((time, index) => time - times[index]));
}

async function recordWithoutStall() {
  for (let number = 1; number <= TAKES_MAX; number++) {
    const browser = await Browser.open();
    const take = await withCluster(NODES, [], nodes => record(browser, nodes)).finally(() => browser.close());
    const stall = longestStall(take);
    if (stall <= STALL_MAX_S) return take;
    console.log(`take ${number}: the browser painted nothing for ${stall.toFixed(1)} s`);
  }
  throw new Error('the machine is too busy to record the pages');
}

/** Writes the frame that the page showed at each tick of the animation; returns the pattern of the file names. */
function writeFrames(folder, name, frames, start) {
  for (let tick = 0; tick < (BEFORE_S + AFTER_S) * FRAMES_PER_SECOND; tick++) {
    const shown = frames.findLast(frame => frame.time <= start + tick / FRAMES_PER_SECOND) ?? frames[0];
    writeFileSync(path.join(folder, `${name}-${tick}.jpg`), shown.data, 'base64');
  }
  return path.join(folder, `${name}-%d.jpg`);
}

const caption = (text, colour, condition) =>
  `drawtext=text='${text}':font=sans:fontsize=26:fontcolor=${colour}:x=(w-tw)/2:y=16:enable='${condition}'`;

function encode({ meeting, admin, killed, host, successor }) {
  const folder = mkdtempSync(path.join(tmpdir(), 'starling-animation-'));
  try {
    const start = killed - BEFORE_S;
    const patterns = [writeFrames(folder, 'meeting', meeting, start), writeFrames(folder, 'admin', admin, start)];
    const inputs = patterns.flatMap(pattern => ['-framerate', String(FRAMES_PER_SECOND), '-i', pattern]);
    const picture = [
      '[0]pad=iw+4:ih:color=0x30363d[left];[left][1]hstack',
      'pad=iw:ih+56:0:56:color=0x30363d',
      caption(`The meeting runs on node ${host}`, 'white', `lt(t,${BEFORE_S})`),
      caption(`kill -9 of node ${host}`, '0xff9a90', `between(t,${BEFORE_S},${BEFORE_S + 2})`),
      caption(`The meeting continues on node ${successor}`, 'white', `gt(t,${BEFORE_S + 2})`),
      `scale=${WIDTH}:-1:flags=lanczos`,
    ];
    // Dithering would change pixels of still areas in every frame, and multiply the size.
    const palette = 'split[colours][frames];[colours]palettegen=max_colors=128[palette];[frames][palette]paletteuse=dither=none';
    execFileSync('ffmpeg', ['-v', 'error', '-y', ...inputs, '-filter_complex', [...picture, palette].join(','), OUTPUT]);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

encode(await recordWithoutStall());
console.log(`${OUTPUT}: ${Math.round(statSync(OUTPUT).size / 1000)} kB`);
