// The basic case of a meeting.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  test("two participants receive each other's audio and video", { tag: '@gate' }, async ({ stage }) => {
    const policy = {}; // every transport that the node offers is allowed
    const [ada, bob] = await Promise.all([stage.join('ada', { policy }), stage.join('bob', { policy })]);
    for (const participant of [ada, bob]) {
      await participant.do(async me => {
        await me.room.localParticipant.setMicrophoneEnabled(true);
        await me.publishCamera();
      });
    }
    for (const [participant, other] of [
      [ada, 'bob'],
      [bob, 'ada'],
    ]) {
      await participant.decodes(other, 'camera', 20);
      const audio = await participant.hears(other);
      assert.ok(audio.packetsReceived > 0);
      const { paths } = await participant.do(me => me.stats());
      assert.ok(paths.length >= (stage.single ? 1 : 2), 'every peer connection has a selected path');
      for (const path of paths) assert.match(path.srtp, /GCM/, 'GCM is selected whenever it is offered');
    }
  });
});
