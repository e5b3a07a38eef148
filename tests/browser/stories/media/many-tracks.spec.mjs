// More tracks than the three sections of each type that a client with a single peer connection offers at first.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const TONES = 4;

forEachMode(CONNECTION_MODES, () => {
  test('a subscriber receives more tracks than its first offer has sections', async ({ stage }) => {
    const bob = await stage.join('bob');
    const participants = await Promise.all(Array.from({ length: TONES }, (_, index) => stage.join(`p${index}`)));
    for (const [index, participant] of participants.entries()) {
      await participant.do(
        async (me, frequency) => {
          await me.publishTone(frequency, 0.2);
          await me.publishCamera({ width: 160, height: 90, frameRate: 5, simulcast: false });
        },
        300 + 40 * index,
      );
    }
    for (const participant of participants) {
      await bob.hears(participant.label);
      await bob.decodes(participant.label, 'camera', 5);
    }
    for (const participant of participants) {
      await participant.do(async me => {
        for (const publication of me.publications()) await me.room.localParticipant.unpublishTrack(publication.track);
      });
    }
    await bob.until('all tracks are unpublished', me => [...me.room.remoteParticipants.values()].every(each => each.trackPublications.size === 0));
    await participants[0].do(me => me.publishTone(500, 0.3));
    await bob.hears('p0');
    assert.equal(await bob.do(me => me.count('trackSubscriptionFailed')), 0);
  });
});
