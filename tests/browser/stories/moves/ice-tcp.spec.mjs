// Clients that only ICE-TCP reaches migrate with their room: first through the previous node, then directly.
import assert from 'node:assert/strict';
import { awaitMediaAt, joinAcrossNodes, migrateRoom, withCluster } from '../../lib/cluster.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const AWAY = ['signalReconnecting', 'reconnecting', 'reconnected', 'disconnected', 'trackUnsubscribed'];

forEachMode(CONNECTION_MODES, () => {
  test('clients with ICE-TCP alone migrate with their room to another node', async ({ stage }) => {
    await withCluster(['one', 'two'], [], async nodes => {
      const participants = await joinAcrossNodes(stage, nodes, { policy: { only: 'tcp' } });
      await awaitMediaAt(participants, await migrateRoom(nodes, stage.room), 'tcp');
      await participants[1].decodes('ada', 'camera', 20);
      await participants[1].hears('ada');
      for (const participant of participants) {
        const seen = await participant.do((me, names) => names.filter(name => me.count(name)), AWAY);
        assert.deepEqual(seen, [], `${participant.label} got no event`);
      }
    });
  });
});
