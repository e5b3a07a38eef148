// The WebSocket is cut: the session is resumed with the same ids, media never stop, and the others notice nothing.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, mode => {
  const tag = mode === 'v1' ? ['@gate', '@timed'] : '@timed';

  test('a cut WebSocket is resumed with the same ids while media continue', { tag }, async ({ stage }) => {
    const proxy = await stage.tcpProxy();
    const ada = await stage.join('ada', { url: `ws://127.0.0.1:${proxy.port}` });
    const bob = await stage.join('bob');
    for (const participant of [ada, bob]) {
      await participant.do(async me => {
        await me.publishTone(440, 0.3);
        await me.publishCamera();
      });
    }
    await ada.decodes('bob');
    await bob.decodes('ada');
    const ids = me => ({
      self: me.room.localParticipant.sid,
      own: me
        .publications()
        .map(each => each.trackSid)
        .sort(),
      others: [...me.room.remoteParticipants.values()].map(each => each.sid),
      tracks: me
        .publications('bob')
        .map(each => each.trackSid)
        .sort(),
    });
    const before = await ada.do(ids);
    const seen = await bob.inbound('ada', 'camera');
    await Promise.all([ada.forget(), bob.forget()]);

    proxy.cut();
    await ada.event('signalReconnecting');
    await ada.event('reconnected');
    assert.deepEqual(await ada.do(ids), before);
    await ada.decodes('bob');
    await bob.decodes('ada');
    await ada.hears('bob');
    for (const participant of [ada, bob]) {
      for (const name of ['trackUnsubscribed', 'trackUnpublished', 'participantDisconnected', 'disconnected']) {
        assert.equal(await participant.do((me, event) => me.count(event), name), 0, `${participant.label} saw ${name}`);
      }
    }
    const after = await bob.inbound('ada', 'camera');
    assert.equal(after.ssrc, seen.ssrc);
    assert.ok(after.totalFreezesDuration - seen.totalFreezesDuration < 1, `frozen for ${after.totalFreezesDuration - seen.totalFreezesDuration} s`);
    await ada.do(me => me.room.localParticipant.publishData(new TextEncoder().encode('after'), { reliable: true }));
    await bob.until('data after the resume', me => me.received.some(each => each.text === 'after'));
    await bob.do(me => me.room.localParticipant.publishData(new TextEncoder().encode('back'), { reliable: true }));
    await ada.until('data back', me => me.received.some(each => each.text === 'back'));
  });
});
