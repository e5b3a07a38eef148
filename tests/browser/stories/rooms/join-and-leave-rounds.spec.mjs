// Joining and leaving must leave nothing behind: no peer, track, subscription, socket or file descriptor, and no
// growing memory.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const ROUNDS = 20;
const FDS = 4; // sockets that may be closing still
const RSS = 24 * 1024 * 1024; // memory that the allocator may keep, bytes

test.use({ ownNode: [] });

forEachMode(CONNECTION_MODES, () => {
  test('20 rounds of joining and leaving leave nothing behind', async ({ stage }) => {
    const [ada, bob] = await Promise.all([stage.participant('ada'), stage.participant('bob')]);
    const round = async number => {
      const room = `${stage.room}-${number}`;
      for (const participant of [ada, bob]) {
        await participant.join(stage.node.ws, stage.token(participant.label, { room }), stage.options());
        await participant.do(async me => {
          await me.publishTone(440, 0.3);
          await me.publishCamera({ width: 320, height: 180 });
        });
      }
      for (const [participant, other] of [
        [ada, 'bob'],
        [bob, 'ada'],
      ])
        await participant.decodes(other, 'camera', 3);
      const totals = await stage.node.totals();
      assert.equal(totals.peers, stage.single ? 2 : 4);
      assert.equal(totals.tracks, 4);
      assert.equal(totals.subscriptions, 4);
      for (const participant of [ada, bob]) await participant.do(me => me.room.disconnect());
      await ada.do(() => {
        window.peerConnections.length = 0;
      });
      await bob.do(() => {
        window.peerConnections.length = 0;
      });
    };
    const empty = () => stage.node.totals().then(({ peers, tracks, subscriptions, paths }) => peers + tracks + subscriptions + paths === 0);
    let settled;
    for (let number = 0; number < ROUNDS; number += 1) {
      await round(number);
      if (number === 2) {
        await until('the node is empty', empty);
        settled = stage.node.resources();
      }
    }
    await until('the node is empty', empty);
    await until('the sockets are closed', () => stage.node.resources().fds <= settled.fds + FDS);
    const after = stage.node.resources();
    assert.ok(after.rss <= settled.rss + RSS, `resident memory grew from ${settled.rss} to ${after.rss} bytes`);
  });
});
