import assert from 'node:assert/strict';
import { lossyPair, watchLoss } from '../lib/loss.mjs';

const CONCEALED = 0.02; // of the samples; LiveKit's server conceals about as much

export default {
  name: '10 % loss in both directions: hardly any sound is concealed',
  alone: true,
  modes: ['v1'], // the number of peer connections makes no difference to packet loss
  async run(stage) {
    const participants = await lossyPair(stage);
    const seen = await watchLoss(stage, participants, { media_in: 0.1, media_out: 0.1 });
    assert.ok(seen.energy > 0 && seen.concealed < CONCEALED, JSON.stringify(seen));
  },
};
