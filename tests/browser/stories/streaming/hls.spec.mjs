// A room goes live as HLS. Its camera shows the time as bars, which the viewers read from their pictures to measure the delay.
import assert from 'node:assert/strict';
import { sleep, until } from '../../lib/check.mjs';
import { awaitMembers, getAdmin, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { lookAt } from '../../lib/meeting.mjs';
import { needProgram } from '../../lib/needs.mjs';
import { accessToken } from '../../lib/token.mjs';

const NAMES = ['room', 'x', 'y'];
const DELAY_MS = 4_000;

/** Publishes tenths of a second by the wall clock, as eight bits. */
const publishClock = async me => {
  const canvas = Object.assign(document.createElement('canvas'), { width: 320, height: 180 });
  document.body.append(canvas);
  const picture = canvas.getContext('2d');
  setInterval(() => {
    const tenths = Math.floor(Date.now() / 100) % 256;
    for (let bit = 0; bit < 8; bit++) {
      picture.fillStyle = (tenths >> bit) & 1 ? '#fff' : '#135';
      picture.fillRect(40 * bit, 0, 40, 180);
    }
  }, 30);
  await me.room.localParticipant.publishTrack(canvas.captureStream(15).getVideoTracks()[0], { source: 'camera', simulcast: false });
};

function readDelay() {
  const picture = new OffscreenCanvas(320, 180).getContext('2d');
  picture.drawImage(document.querySelector('video'), 0, 0, 320, 180);
  let tenths = 0;
  for (let bit = 0; bit < 8; bit++) if (picture.getImageData(40 * bit + 20, 60, 1, 1).data[0] > 128) tenths |= 1 << bit;
  return (Date.now() - 100 * tenths) % 25_600;
}

async function medianDelay(page) {
  const delays = [];
  for (let count = 0; count < 15; count++) {
    await sleep(300);
    delays.push(await page.evaluate(readDelay));
  }
  return delays.sort((one, other) => one - other)[7];
}

async function post(node, path, body) {
  const token = accessToken({ room: '', identity: 'recorder', video: { roomRecord: true } });
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const response = await fetch(node.url + path, { method: 'POST', headers, body: JSON.stringify(body) });
  const answer = await response.json();
  assert.equal(response.status, 200, JSON.stringify(answer));
  return answer;
}

const shows = (page, state) => page.locator(`[data-stream=${state}]`).waitFor();

test.beforeEach(() => needProgram('ffmpeg'));

test('HLS plays through every node, under 4 s behind the room', { tag: '@timed' }, async ({ stage }) => {
  const flags = name => ['--capacity', '16000m,1000Mbps', '--roles', name === 'room' ? 'room' : 'transcode'];
  await withCluster(NAMES, flags, async nodes => {
    await awaitMembers(nodes);
    const ada = await stage.join('ada', { url: nodes[0].ws, name: 'Ada' });
    await ada.do(publishClock);
    const request = { room_name: stage.room, segment_outputs: [{}], advanced: { width: 640, height: 360 } };
    const { egress_id } = await post(nodes[0], '/twirp/livekit.Egress/StartRoomCompositeEgress', request);
    const { path } = await post(nodes[0], `/recordings/${egress_id}/links`, {});
    const { page } = await stage.open(nodes[0].url + path);
    const delays = {};
    for (const index of [0, 1, 2, 0]) {
      if (NAMES[0] in delays) await page.goto(nodes[index].url + path);
      await shows(page, 'live');
      assert.match(await page.locator('video').evaluate(video => video.src), /^blob:/, 'hls.js plays it');
      delays[NAMES[index] in delays ? 'room again' : NAMES[index]] = await medianDelay(page);
    }
    console.log(`behind the room, in ms: ${JSON.stringify(delays)}`);
    assert.ok(Math.max(...Object.values(delays)) < DELAY_MS, JSON.stringify(delays));
    assert.deepEqual(await lookAt(stage, page, 'hls-live'), []);

    const [composer] = (await getAdmin(nodes[0], 'recordings')).recordings[0].composers;
    const killedAt = Date.now();
    process.kill(nodes[NAMES.indexOf(composer)].pid, 'SIGKILL');
    await sleep(DELAY_MS);
    await until('a picture from after the kill', async () => (await page.evaluate(readDelay)) < Math.min(Date.now() - killedAt, 2 * DELAY_MS));
    await shows(page, 'live');
    console.log(`plays again ${Date.now() - killedAt} ms after its composing node was killed`);
    await until('the viewer is close to the room again', async () => (await medianDelay(page)) < DELAY_MS);

    await post(nodes[0], '/twirp/livekit.Egress/StopEgress', { egress_id });
    await shows(page, 'ended');
    assert.deepEqual(await lookAt(stage, page, 'hls-ended'), []);
    await page.goto(`${nodes[0].url}/w/${egress_id}`);
    await shows(page, 'gone');
  });
});
