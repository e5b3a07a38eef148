// The actor of one room crashes: its participants rejoin a new room of the same name, and another room on the same
// node is not affected.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const GAP_MS = 1_000; // longest gap between two frames in the other room; far below that of a reconnect

/** Records the longest gap between two decoded frames. */
const watch = me => {
  me.longestGap = 0;
  const video = [...me.elements.values()].find(element => element.videoWidth > 0);
  let before = performance.now();
  const onFrame = now => {
    me.longestGap = Math.max(me.longestGap, now - before);
    before = now;
    video.requestVideoFrameCallback(onFrame);
  };
  video.requestVideoFrameCallback(now => {
    before = now;
    video.requestVideoFrameCallback(onFrame);
  });
};

const NOTICED = ['signalReconnecting', 'reconnecting', 'disconnected', 'participantDisconnected', 'trackUnsubscribed', 'trackUnpublished'];

test.use({ ownNode: [] });

forEachMode(CONNECTION_MODES, mode => {
  const tag = mode === 'v1' ? ['@gate', '@timed'] : '@timed';

  test('a crash of one room affects no other room', { tag }, async ({ stage }) => {
    const rooms = { broken: `${stage.room}-broken`, whole: `${stage.room}-whole` };
    const join = (identity, room) => stage.join(identity, { token: stage.token(identity, { room }) });
    const [ada, bob, eve, sam] = await Promise.all([
      join('ada', rooms.broken),
      join('bob', rooms.broken),
      join('eve', rooms.whole),
      join('sam', rooms.whole),
    ]);
    const participants = [ada, bob, eve, sam];
    const pairs = [
      [ada, 'bob'],
      [bob, 'ada'],
      [eve, 'sam'],
      [sam, 'eve'],
    ];
    for (const participant of participants) {
      await participant.do(async me => {
        await me.publishTone(440, 0.3);
        await me.publishCamera({ width: 320, height: 180 });
      });
    }
    for (const [participant, other] of pairs) await participant.decodes(other);
    const ids = me => me.room.getSid().then(room => ({ room, self: me.room.localParticipant.sid }));
    const before = await Promise.all(participants.map(participant => participant.do(ids)));
    const lost = async (participant, other) => (await participant.inbound(other, 'camera')).packetsLost;
    const lostBefore = [await lost(eve, 'sam'), await lost(sam, 'eve')];
    for (const participant of [eve, sam]) await participant.do(watch);
    for (const participant of participants) await participant.forget();

    const response = await fetch(`${stage.node.url}/debug/crash?room=${rooms.broken}`, { method: 'POST' });
    assert.equal(response.status, 200);
    for (const participant of [ada, bob]) await participant.event('reconnected');
    for (const [participant, other] of pairs.slice(0, 2)) {
      await participant.decodes(other, 'camera', 10);
      await participant.hears(other);
    }
    const after = await Promise.all(participants.map(participant => participant.do(ids)));
    assert.notEqual(after[0].room, before[0].room, 'the room is new');
    assert.equal(after[0].room, after[1].room, 'both are in the same room');
    assert.notEqual(after[0].self, before[0].self, 'the session is new');
    assert.equal(await ada.do(me => me.count('disconnected')), 0, 'the SDK reconnects by itself');

    assert.deepEqual(after.slice(2), before.slice(2));
    for (const [participant, other] of pairs.slice(2)) {
      await participant.decodes(other);
      await participant.hears(other);
      for (const name of NOTICED) assert.equal(await participant.do((me, event) => me.count(event), name), 0, `${participant.label} saw ${name}`);
    }
    const gaps = await Promise.all([eve, sam].map(participant => participant.do(me => me.longestGap)));
    assert.ok(Math.max(...gaps) < GAP_MS, `frames of the other room paused for ${gaps} ms`);
    assert.deepEqual([await lost(eve, 'sam'), await lost(sam, 'eve')], lostBefore);

    const peers = participants.length * (stage.single ? 1 : 2);
    await until('the peers of the crashed room are gone', async () => {
      const totals = await stage.node.totals();
      return totals.peers === peers && totals.tracks === 8 && totals.subscriptions === 8;
    });
    const debug = JSON.stringify(await stage.node.debug());
    for (const [index, participant] of before.slice(0, 2).entries())
      assert.ok(!debug.includes(participant.self), `the old session of ${index} is gone`);
    for (const participant of participants) await participant.do(me => me.room.disconnect());
    await until('the node is empty', async () => {
      const { peers: left, tracks, subscriptions } = await stage.node.totals();
      return left + tracks + subscriptions === 0;
    });
  });
});
