import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('active speakers and connection quality reach all participants', async ({ stage }) => {
    const [ada, bob] = await Promise.all([stage.join('ada'), stage.join('bob')]);
    await ada.do(me => me.publishTone(440, 0.5));
    await bob.do(me => me.publishTone(300, 0));
    for (const participant of [ada, bob]) {
      await participant.event('activeSpeakersChanged', speakers => speakers.length === 1 && speakers[0].identity === 'ada');
    }
    const level = await bob.do(me => me.room.activeSpeakers[0]?.audioLevel ?? 0);
    assert.ok(level > 0 && level <= 1, `level ${level}`);
    await ada.do(me => {
      me.volume.gain.value = 0;
    });
    for (const participant of [ada, bob]) await participant.until('nobody speaks', me => me.room.activeSpeakers.length === 0);
    for (const [participant, other] of [
      [ada, 'bob'],
      [bob, 'ada'],
    ]) {
      await participant.event('connectionQualityChanged', (quality, who) => who.identity !== undefined && ['good', 'excellent'].includes(quality));
      await participant.until(
        `the quality of ${other}`,
        (me, who) => ['good', 'excellent'].includes(me.room.remoteParticipants.get(who).connectionQuality),
        other,
      );
    }
  });
});
