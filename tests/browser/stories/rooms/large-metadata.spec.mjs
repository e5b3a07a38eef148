// Browsers send their token in the URL. The node takes URLs of 64 kB, and nginx by default of 8 kB.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const BYTES = 50_000;
const REQUEST_LINE_BYTES = 8_000;

forEachMode(CONNECTION_MODES, () => {
  test('a client with 50 kB of metadata and attributes resumes, and keeps them over a full reconnect', async ({ stage }) => {
    const proxy = await stage.tcpProxy();
    const ada = await stage.join('ada', { url: `ws://127.0.0.1:${proxy.port}`, video: { canUpdateOwnMetadata: true } });
    const urls = [];
    ada.page.on('websocket', socket => urls.push(socket.url()));
    const first = await ada.do(me => me.room.engine.token);
    await ada.do(async (me, bytes) => {
      await me.room.localParticipant.setMetadata('m'.repeat(bytes));
      await me.room.localParticipant.setAttributes({ notes: 'n'.repeat(bytes), role: 'host' });
    }, BYTES);
    await ada.until(
      'a refreshed token',
      (me, first) =>
        me.room.engine.token !== first && atob(me.room.engine.token.split('.')[1].replace(/-/g, '+').replace(/_/g, '/')).includes('"role"'),
      first,
    );

    proxy.cut();
    await ada.event('reconnected');
    assert.equal(await ada.do(me => me.room.localParticipant.sid), ada.me.sid);

    await ada.forget();
    await ada.do(me => me.room.simulateScenario('full-reconnect'));
    await ada.event('reconnected');
    assert.notEqual(await ada.do(me => me.room.localParticipant.sid), ada.me.sid);
    const bob = await stage.join('bob');
    const seen = await bob.until('ada is there', me => {
      const ada = me.room.remoteParticipants.get('ada');
      return ada && [ada.metadata.length, ada.attributes.notes?.length, ada.attributes.role];
    });
    assert.deepEqual(seen, [BYTES, BYTES, 'host']);
    assert.ok(urls.length >= 2 && urls.every(url => url.length < REQUEST_LINE_BYTES), `URLs of ${urls.map(url => url.length)} bytes`);
  });
});
