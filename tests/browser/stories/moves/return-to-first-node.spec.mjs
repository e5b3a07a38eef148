// A room leaves its node and returns within seconds. libwebrtc does not use an address again within 30 s after
// pruning it, unless the server signals it again. The session can still be resumed afterwards.
import assert from 'node:assert/strict';
import { awaitMediaAt, joinAcrossNodes, migrateRoom, withCluster } from '../../lib/cluster.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const MOVES = 4; // away and back, twice
const FOLLOWS_MS = 15_000; // well below the 30 s after which libwebrtc would use the address again by itself
const AWAY = ['reconnecting', 'disconnected', 'trackUnsubscribed', 'participantDisconnected'];

forEachMode(CONNECTION_MODES, () => {
  test('clients use the first node again when their room returns at once', { tag: '@timed' }, async ({ stage }) => {
    await withCluster(['one', 'two'], [], async nodes => {
      const participants = await joinAcrossNodes(stage, nodes);
      const [ada, bob] = participants;
      for (let move = 0; move < MOVES; move += 1) {
        await awaitMediaAt(participants, await migrateRoom(nodes, stage.room), 'udp', FOLLOWS_MS);
        await bob.decodes('ada', 'camera', 20);
      }
      assert.equal(await ada.do(me => me.count('signalReconnecting')), 0, 'the WebSocket stays open');
      await Promise.all(participants.map(participant => participant.do(me => me.room.simulateScenario('signal-reconnect'))));
      await Promise.all(participants.map(participant => participant.event('reconnected')));
      await bob.decodes('ada', 'camera', 60);
      await bob.hears('ada');
      for (const participant of participants) {
        const seen = await participant.do((me, names) => names.filter(name => me.count(name)), AWAY);
        assert.deepEqual(seen, [], `${participant.label} got no event`);
      }
    });
  });
});
