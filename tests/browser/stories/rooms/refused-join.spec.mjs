// livekit-client cannot see the response to a refused WebSocket. It reports what `validate` answers, but only for some statuses.
import assert from 'node:assert/strict';
import { RoomServiceClient } from 'livekit-server-sdk';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';
import { accessToken } from '../../lib/token.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('livekit-client reports why a join was refused', async ({ stage }) => {
    await new RoomServiceClient(stage.node.url, 'devkey', 'secret').createRoom({ name: stage.room, maxParticipants: 1 });
    await stage.join('ada');
    const bob = await stage.participant('bob');
    for (const [token, reason] of [
      [stage.token('bob'), /room has 1 participants, which is its limit/],
      [stage.token('bob', { room: '' }), /no room name/],
      [stage.token(''), /identity cannot be empty/],
      [stage.token('bob', { room: 'r'.repeat(300) }), /room name length/],
      [stage.token('bob', { claims: { roomPreset: 'unknown' } }), /unknown room configuration/],
      [stage.token('bob', { video: { roomJoin: false } }), /permissions denied/],
      [accessToken({ room: stage.room, identity: 'bob', secret: 'wrong' }), /token/],
    ]) {
      await assert.rejects(bob.join(stage.node.ws, token, stage.options()), reason);
    }
  });
});
