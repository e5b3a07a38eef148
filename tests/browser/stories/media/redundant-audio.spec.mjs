import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('audio is sent as RED with DTX, or as plain Opus', async ({ stage }) => {
    const [ada, bob] = await Promise.all([stage.join('ada'), stage.join('bob')]);
    for (const red of [true, false]) {
      await ada.do((me, wanted) => me.publishTone(440, 0.3, { red: wanted, dtx: wanted }), red);
      await bob.hears('ada');
      // Chromium's statistics name the codec inside RED; the node reports the codec of the packets.
      await bob.until(
        'the node reports the codec of the packets',
        (me, mimeType) => me.publications('ada').some(publication => publication.trackInfo?.mimeType === mimeType),
        red ? 'audio/red' : 'audio/opus',
      );
      const remote = await ada.do(() => window.peerConnections.map(pc => pc.currentRemoteDescription?.sdp ?? '').join('\n'));
      if (red) assert.match(remote, /usedtx=1/, 'the answer requests DTX');
      await ada.do(async me => {
        for (const publication of me.publications()) await me.room.localParticipant.unpublishTrack(publication.track);
      });
      await bob.until('unpublished', me => me.publications('ada').length === 0);
    }
  });
});
