// A UDP proxy acts as the NAT and gives every client a new public port during the call.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const OUTAGE_S = 6; // Chromium checks a path without traffic about once per second, a working one every 2.5 s

forEachMode(CONNECTION_MODES, () => {
  test('media continue without a reconnect after a NAT rebinding', async ({ stage }) => {
    const { proxy, policy } = await stage.udpProxy();
    const ada = await stage.join('ada', { policy });
    const bob = await stage.join('bob', { policy });
    await ada.do(me => me.publishCamera());
    await bob.do(me => me.publishTone(440, 0.3));
    await bob.decodes('ada', 'camera', 20);
    await ada.hears('bob');
    const seen = await bob.inbound('ada', 'camera');
    proxy.rebind();
    assert.ok(proxy.rebinds >= 2, 'both clients use the NAT');
    await bob.decodes('ada', 'camera', 45);
    await ada.hears('bob');
    const after = await bob.inbound('ada', 'camera');
    assert.ok(after.totalFreezesDuration - seen.totalFreezesDuration < OUTAGE_S, `frozen for ${after.totalFreezesDuration} s`);
    for (const participant of [ada, bob]) {
      for (const name of ['signalReconnecting', 'reconnecting', 'disconnected', 'trackUnsubscribed'])
        assert.equal(await participant.do((me, event) => me.count(event), name), 0, name);
    }
  });
});
