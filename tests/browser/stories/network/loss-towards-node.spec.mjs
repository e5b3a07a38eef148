import { test } from '../../lib/fixtures.mjs';
import { assertComplete, lossyPair, watchLoss } from '../../lib/loss.mjs';

// loss-in-both-directions.spec.mjs covers both directions and both modes.
test.use({ mode: 'v0' });

test('5 % loss towards the node: all simulcast layers arrive complete', { tag: '@timed' }, async ({ stage }) => {
  const participants = await lossyPair(stage);
  assertComplete(await watchLoss(stage, participants, { media_in: 0.05 }), { inbound: true });
});
