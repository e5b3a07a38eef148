// libdatachannel sends to the node `one` for its whole session, with a key frame every 20 s and without audio levels.
import assert from 'node:assert/strict';
import { sleep, until } from '../../lib/check.mjs';
import { streamKey } from '../../lib/clients.mjs';
import { awaitMembers, getAdmin, moveRoom, withCluster } from '../../lib/cluster.mjs';
import { sendWhip } from '../../lib/encoders.mjs';
import { test } from '../../lib/fixtures.mjs';

const NAMES = ['entry', 'one', 'two', 'three'];
/** Longer than the relay of any other client lasts. */
const RELAYED_MS = 125_000;

async function stream(stage, [entry, one, two, three], ada, whip, moveTo) {
  const plays = () => Promise.all([ada.decodes('guest', 'camera', 15), ada.hears('guest')]);
  await plays();
  await ada.until('the encoder counts as a speaker', me => me.room.activeSpeakers.length);
  await sleep(3_000);
  const bob = await stage.join('bob', { url: entry.ws });
  const joinedAt = Date.now();
  await bob.until('a picture', async me => (await me.inbound('guest', 'camera'))?.framesDecoded);
  console.log(`a late viewer has a picture ${Date.now() - joinedAt} ms after its join`);
  await bob.decodes('guest', 'camera', 30);
  assert.equal((await ada.inbound('guest', 'camera')).keyFramesDecoded, 1, 'the late viewer has not needed another key frame');
  await bob.close();

  for (const to of ['two', 'three', 'one', 'two']) {
    await moveTo(to);
    await sleep(to === 'one' ? 20_000 : 2_000);
    await plays();
  }
  await three.stop();
  const headers = { 'content-type': 'application/json' };
  await fetch(`${entry.url}/admin/api/v1/nodes/one/drain`, { method: 'POST', headers, body: '{"deadline_s": 5}' });
  await sleep(RELAYED_MS);
  await plays();
  const { stage: drain, streams_left } = await getAdmin(entry, 'nodes/one/drain');
  assert.deepEqual([whip.states, drain, streams_left], [[], 'late', 1]);

  await one.stop();
  await until('the relaying node has closed the connection', () => whip.states.length);
  await ada.event('participantDisconnected', who => who.identity === 'guest');
  await plays();
  await moveTo('entry');
  await plays();
  process.kill(entry.pid, 'SIGKILL');
  await until(`${two.url} has closed the connection of a dead host`, () => whip.states.length > 1);
  assert.deepEqual(whip.states.slice(0, 2), ['disconnected', 'disconnected']);
}

test('a WHIP session outlasts moves, and is closed when a node on its way stops', async ({ stage }) => {
  await withCluster(NAMES, ['--set', 'cluster.drain_notice=0s'], async nodes => {
    const [entry] = nodes;
    await awaitMembers(nodes);
    const host = async () => (await getAdmin(entry, 'rooms')).rooms[0]?.host;
    const moveTo = to => until(`the room is at ${to}`, async () => (await host()) === to || moveRoom(entry, stage.room, to));
    const ada = await stage.join('ada', { url: entry.ws });
    await moveTo('one');
    const whip = await sendWhip(() => `${entry.url}/whip`, await streamKey(stage, entry, 'WHIP_INPUT'), '-g 300 -b:v 200k');
    await stream(stage, nodes, ada, whip, moveTo).finally(whip.close);
  });
});
