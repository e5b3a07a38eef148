// With protocol 19, livekit-client stops the transceiver of an unpublished track, and the next track takes its section.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('publishing again and again adds no sections', async ({ stage }) => {
    const [ada, bob] = [await stage.join('ada'), await stage.join('bob')];
    const sections = [];
    for (let round = 0; round < 6; round++) {
      const isAudio = round % 3 === 1;
      await ada.do((me, isAudio) => (isAudio ? me.publishTone() : me.publishCamera()), isAudio);
      await (isAudio ? bob.hears('ada') : bob.decodes('ada', 'camera', 3));
      sections.push(await ada.do(() => window.peerConnections[0].localDescription.sdp.split('\nm=').length));
      await ada.do(me => me.room.localParticipant.unpublishTrack(me.publications()[0].track).then(() => {}));
      await bob.until('the track has ended', me => !me.publications('ada').length);
    }
    // A stopped section is free after the next negotiation.
    assert.equal(sections.at(-1), sections[2], String(sections));
  });
});
