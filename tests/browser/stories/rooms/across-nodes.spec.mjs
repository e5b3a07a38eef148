// Three nodes: the WebSocket of Chromium ends at one, that of Python at another, and the third hosts their room.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { getAdmin, openWebSocket, awaitMembers, withCluster } from '../../lib/cluster.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';
import { accessToken } from '../../lib/token.mjs';

const NAMES = ['one', 'two', 'three'];
const ROOMS = 60; // rooms that are created until one is on the third node

/** Returns a room on the third node, which a WebSocket at the second keeps open. */
async function roomOnThird(nodes) {
  for (let number = 0; number < ROOMS; number += 1) {
    const room = `third-${number}`;
    const holder = await openWebSocket(nodes[1], accessToken({ room, identity: 'holder' }));
    const { rooms } = await getAdmin(nodes[0], 'rooms');
    if (rooms.find(each => each.name === room)?.host === 'three') return { room, holder };
    holder.terminate();
  }
  throw new Error(`none of ${ROOMS} rooms was placed on the third node`);
}

forEachMode(CONNECTION_MODES, () => {
  test('Chromium and Python meet through two nodes in a room on a third', async ({ stage }) => {
    let holder;
    try {
      await withCluster(NAMES, [], async nodes => {
        await awaitMembers(nodes);
        let room;
        ({ room, holder } = await roomOnThird(nodes));
        stage.room = room;
        const [ada, bob] = [await stage.join('ada', { url: nodes[0].ws }), await stage.python('bob', { url: nodes[1].ws })];
        await ada.do(async me => {
          await me.publishTone(440, 0.3);
          await me.publishCamera();
        });
        await bob.do('publish_audio');
        await bob.do('publish_video');
        await ada.decodes('bob', 'camera', 20);
        assert.ok((await ada.hears('bob')).packetsReceived > 0);
        await until('Python receives the media of Chromium', async () => {
          const { audio, video } = await bob.do('state');
          return audio.ada?.loudest > 0.01 && video.ada?.frames >= 20;
        });
        const reported = (await getAdmin(nodes[2], 'rooms')).rooms.find(each => each.name === room);
        assert.equal(reported.host, 'three');
        const entries = Object.fromEntries(reported.participants.map(({ identity, entry }) => [identity, entry]));
        assert.deepEqual(entries, { ada: 'one', bob: 'two', holder: 'two' });
      });
    } finally {
      holder?.terminate();
    }
  });
});
