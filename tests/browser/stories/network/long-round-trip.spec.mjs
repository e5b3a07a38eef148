// Latency of a satellite link or a bad mobile network: clients retransmit after a second, and then receive two
// responses.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const ROUND_TRIP_MS = 1_300;

forEachMode(CONNECTION_MODES, () => {
  test('participants with a round trip above 1 s join and exchange data', async ({ stage }) => {
    const { proxy, policy } = await stage.udpProxy();
    proxy.delay(ROUND_TRIP_MS);
    const [ada, bob] = await Promise.all(['ada', 'bob'].map(name => stage.join(name, { policy })));
    await ada.do(me => me.publishTone(440, 0.3));
    await bob.hears('ada');
    await ada.do(me => me.room.localParticipant.publishData(new TextEncoder().encode('far away'), { reliable: true }));
    await bob.until('the message', me => me.received.some(each => each.text === 'far away'));
    for (const participant of [ada, bob]) assert.equal(await participant.do(me => me.count('reconnecting')), 0);
  });
});
