// A room moves without its connections, so clients resume with new ones. Chromium has stopped naming the layers in its packets by then.
import { until } from '../../lib/check.mjs';
import { joinAcrossNodes, migrateRoom, withCluster } from '../../lib/cluster.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('simulcast video continues on a new connection', async ({ stage }) => {
    await withCluster(['one', 'two'], ['--set', 'cluster.handover=false'], async nodes => {
      const [ada, bob] = await joinAcrossNodes(stage, nodes);
      const reported = async me => {
        const stats = [...(await me.room.localParticipant.getTrackPublication('camera').track.sender.getStats()).values()];
        return stats.filter(({ type }) => type === 'remote-inbound-rtp').length > 1;
      };
      await until('the node has reported on both layers', () => ada.do(reported));
      await migrateRoom(nodes, stage.room);
      await Promise.all([ada, bob].map(participant => participant.event('reconnected')));
      await bob.decodes('ada', 'camera', 30);
    });
  });
});
