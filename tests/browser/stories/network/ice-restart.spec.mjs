import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('an ICE restart keeps media, ids and data channels', async ({ stage }) => {
    const [ada, bob] = await Promise.all([stage.join('ada'), stage.join('bob')]);
    await ada.do(me => me.publishCamera());
    await bob.do(me => me.publishTone(440, 0.3));
    await bob.decodes('ada');
    await ada.hears('bob');
    const ufrag = me => me.room.engine.pcManager.publisher.getLocalDescription().sdp.match(/a=ice-ufrag:\S+/)[0];
    const before = await ada.do(ufrag);
    const seen = await bob.inbound('ada', 'camera');
    await ada.do(me => me.room.engine.pcManager.publisher.createAndSendOffer({ iceRestart: true }));
    // The node keeps its credentials: with new ones a connected libwebrtc client would be without media for a round
    // trip.
    await ada.until(
      'new credentials are answered',
      (me, old) => {
        const { publisher } = me.room.engine.pcManager;
        return publisher.getSignallingState() === 'stable' && publisher.getLocalDescription().sdp.match(/a=ice-ufrag:\S+/)[0] !== old;
      },
      before,
    );
    await bob.decodes('ada', 'camera', 30);
    await ada.hears('bob');
    const after = await bob.inbound('ada', 'camera');
    assert.equal(after.ssrc, seen.ssrc);
    assert.equal(await bob.do(me => me.count('trackUnsubscribed') + me.count('participantDisconnected')), 0);
    await ada.do(me => me.room.localParticipant.publishData(new TextEncoder().encode('after'), { reliable: true }));
    await bob.until('data after the restart', me => me.received.some(each => each.text === 'after'));
  });
});
