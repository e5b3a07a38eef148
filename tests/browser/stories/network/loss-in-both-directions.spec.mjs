import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';
import { assertComplete, lossyPair, watchLoss } from '../../lib/loss.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('5 % loss in both directions: all simulcast layers arrive complete', { tag: '@timed' }, async ({ stage }) => {
    const participants = await lossyPair(stage);
    assertComplete(await watchLoss(stage, participants, { media_in: 0.05, media_out: 0.05 }), { inbound: true });
  });
});
