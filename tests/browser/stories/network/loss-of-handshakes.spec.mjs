// 40 peers connect while a quarter of the DTLS datagrams is lost: v0 has two peers per join, v1 one.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const PEERS = 40;
const AT_ONCE = 4; // simultaneous joins
const LIMIT_MS = 15_000; // timeout of the client

test.use({ ownNode: [] });

forEachMode(CONNECTION_MODES, () => {
  test('25 % loss of handshake datagrams: 40 of 40 peers connect', { tag: '@timed' }, async ({ stage }) => {
    await stage.node.impair({ handshake: 0.25 });
    const participant = await stage.participant('crowd');
    const joins = stage.single ? PEERS : PEERS / 2;
    const entries = Array.from({ length: joins }, (_, index) => stage.token(`p${index}`, { room: `${stage.room}-${index}` }));
    const outcome = await participant.do(
      async (_me, [url, tokens, options, atOnce, limit]) => {
        const times = [];
        const errors = [];
        const one = async token => {
          let room;
          const start = performance.now();
          try {
            room = await window.client.join({ url, token, options, connect: { peerConnectionTimeout: limit, maxRetries: 0 } });
            // In v0 the client connects the publisher's peer only when it has data or media to send.
            await room.localParticipant.publishData(new Uint8Array(4), { reliable: true });
            times.push(performance.now() - start);
          } catch (error) {
            errors.push(String(error));
          }
          await room?.disconnect();
        };
        const queue = [...tokens];
        await Promise.all(
          Array.from({ length: atOnce }, async () => {
            while (queue.length) await one(queue.shift());
          }),
        );
        return { times, errors };
      },
      [stage.node.ws, entries, stage.options(), AT_ONCE, LIMIT_MS],
    );
    assert.deepEqual(outcome.errors, []);
    assert.equal(outcome.times.length, joins);
    assert.ok(Math.max(...outcome.times) < LIMIT_MS / 2, `slowest join ${Math.round(Math.max(...outcome.times))} ms`);
  });
});
