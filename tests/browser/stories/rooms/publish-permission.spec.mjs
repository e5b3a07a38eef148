// The client itself refuses what its permission forbids. Here it is given false permissions, so that the server has
// to refuse.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('the server refuses to publish without permission', async ({ stage }) => {
    const bob = await stage.join('bob');
    const mute = await stage.join('mute', { video: { canPublish: false } });
    const voice = await stage.join('voice', { video: { canPublishSources: ['microphone'] } });
    for (const participant of [mute, voice]) {
      const outcome = await participant.do(async me => {
        const own = me.room.localParticipant;
        const claimed = own.permissions.clone ? own.permissions.clone() : own.permissions;
        claimed.canPublish = true;
        claimed.canPublishSources = [];
        own.setPermissions(claimed);
        return me.publishCamera().then(
          () => 'published',
          error => String(error),
        );
      });
      assert.notEqual(outcome, 'published');
    }
    await voice.do(me => me.publishTone(300, 0.3));
    await bob.hears('voice');
    assert.equal(await bob.do(me => me.publications('mute').length + me.publications('voice').length), 1, 'only the permitted microphone');

    const deaf = await stage.join('deaf', { video: { canSubscribe: false } });
    await deaf.until('the publisher is listed', me => me.room.remoteParticipants.has('voice'));
    assert.equal(await deaf.do(me => me.count('trackSubscribed')), 0);
    const hidden = await stage.join('hidden', { video: { hidden: true } });
    await hidden.until('the hidden participant lists the others', me => me.room.remoteParticipants.has('bob'));
    assert.equal(await bob.do(me => me.room.remoteParticipants.has('hidden')), false);
  });
});
