import { test } from '../../lib/fixtures.mjs';
import { assertComplete, lossyPair, watchLoss } from '../../lib/loss.mjs';

// loss-in-both-directions.spec.mjs covers both directions and both modes.
test.use({ mode: 'v1' });

test('5 % loss from the node: the video continues', { tag: '@timed' }, async ({ stage }) => {
  const participants = await lossyPair(stage);
  assertComplete(await watchLoss(stage, participants, { media_out: 0.05 }), { inbound: false });
});
