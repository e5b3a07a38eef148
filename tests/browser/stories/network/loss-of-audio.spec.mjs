import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';
import { lossyPair, watchLoss } from '../../lib/loss.mjs';

const CONCEALED = 0.02; // of the samples; LiveKit's server conceals about as much

// The number of peer connections makes no difference to packet loss.
test.use({ mode: 'v1' });

test('10 % loss in both directions: hardly any sound is concealed', { tag: '@timed' }, async ({ stage }) => {
  const participants = await lossyPair(stage);
  const seen = await watchLoss(stage, participants, { media_in: 0.1, media_out: 0.1 });
  assert.ok(seen.energy > 0 && seen.concealed < CONCEALED, JSON.stringify(seen));
});
