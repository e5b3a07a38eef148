// A participant is removed while the WebSocket is down: livekit-client reconnects, is refused, and disconnects.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('a participant removed while disconnected needs a new token', async ({ stage }) => {
    test.skip(Boolean(stage.node.external), 'needs the admin API of Starling');
    const proxy = await stage.tcpProxy();
    const nbf = Math.floor(Date.now() / 1000) - 600;
    const ada = await stage.join('ada', { url: `ws://127.0.0.1:${proxy.port}`, claims: { nbf } });
    const bob = await stage.join('bob');
    await bob.until('ada is there', me => me.room.remoteParticipants.has('ada'));
    proxy.cut({ refuse: true });
    await ada.event('signalReconnecting');
    const removed = await fetch(`${stage.node.url}/admin/api/v1/rooms/${stage.room}/participants/ada/remove`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{}',
    });
    assert.equal(removed.status, 200, await removed.text());
    await bob.event('participantDisconnected', who => who.identity === 'ada');
    proxy.restore();
    await ada.event('disconnected');
    assert.equal(await ada.do(me => me.count('reconnected')), 0);
    assert.equal(await bob.do(me => me.room.remoteParticipants.size), 0);
    await stage.join('ada');
    await bob.until('ada is back', me => me.room.remoteParticipants.has('ada'));
  });
});
