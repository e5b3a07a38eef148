import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const MESSAGES = 30;

forEachMode(CONNECTION_MODES, () => {
  test('reliable messages sent during a resume arrive once and in order', async ({ stage }) => {
    const proxy = await stage.tcpProxy();
    const ada = await stage.join('ada');
    const bob = await stage.join('bob', { url: `ws://127.0.0.1:${proxy.port}` });
    await ada.until('bob is there', me => me.room.remoteParticipants.has('bob'));
    const sending = ada.do(async (me, count) => {
      for (let index = 0; index < count; index += 1) {
        await me.room.localParticipant.publishData(new TextEncoder().encode(`${index}`), { reliable: true, topic: 'count' });
        await new Promise(resolve => setTimeout(resolve, 100));
      }
    }, MESSAGES);
    await bob.until('some have arrived', me => me.received.length > 3);
    proxy.cut();
    await bob.event('reconnected');
    await sending;
    const texts = await bob.until('all messages', (me, count) => me.received.length >= count && me.received.map(each => Number(each.text)), MESSAGES);
    assert.deepEqual(
      texts,
      Array.from({ length: MESSAGES }, (_, index) => index),
    );
  });
});
