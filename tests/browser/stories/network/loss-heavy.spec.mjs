import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';
import { lossyPair, watchLoss } from '../../lib/loss.mjs';

const CONCEALED = 0.35; // of the samples; 20 % loss each way without redundancy leaves 36 % lost
const REQUESTS_PER_SECOND = 2; // key-frame requests to one publisher of three layers; the node sends one per 0.5-1 s and layer at most

// The number of peer connections makes no difference to packet loss.
test.use({ mode: 'v1' });

test('20 % loss in both directions: audio continues, few key-frame requests', { tag: '@timed' }, async ({ stage }) => {
  const participants = await lossyPair(stage);
  const seen = await watchLoss(stage, participants, { media_in: 0.2, media_out: 0.2 });
  const text = JSON.stringify(seen);
  assert.ok(seen.energy > 0 && seen.concealed < CONCEALED, `audio continues: ${text}`);
  assert.ok(seen.keyFrameRequests <= seen.seconds * REQUESTS_PER_SECOND, `few key-frame requests: ${text}`);
  assert.ok(seen.plis <= seen.seconds * REQUESTS_PER_SECOND, `few PLIs: ${text}`);
  const [, bob] = participants;
  await bob.decodes('ada', 'camera', 15);
  await bob.hears('ada');
});
