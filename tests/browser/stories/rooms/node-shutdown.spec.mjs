// SIGTERM of the node during a call.
import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';

const SERVER_SHUTDOWN = 3; // DisconnectReason of the LiveKit protocol

test.use({ mode: 'v1', ownNode: [], stopsNode: true });

test('SIGTERM ends the node cleanly and informs its clients', async ({ stage }) => {
  const ada = await stage.join('ada');
  await ada.do(me => me.publishTone(440, 0.3));
  const end = await stage.node.stop();
  assert.deepEqual(end, { code: 0, signal: null });
  const event = await ada.until('ada gets an event', me =>
    me.events.find(event => ['disconnected', 'reconnecting', 'signalReconnecting'].includes(event.name)),
  );
  if (event.name === 'disconnected') assert.equal(event.args[0], SERVER_SHUTDOWN);
});
