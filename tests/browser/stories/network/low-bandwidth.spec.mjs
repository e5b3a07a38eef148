// The UDP proxy limits the link to the subscriber to 500 kbit/s: video changes to a lower layer, audio continues, and
// the high layer returns afterwards.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const THIN_BPS = 500_000;
const DOWN_MS = 20_000;
const UP_MS = 40_000;

forEachMode(CONNECTION_MODES, () => {
  test('a link with low bandwidth selects a lower layer until it recovers', { tag: '@timed' }, async ({ stage }) => {
    const { proxy, policy } = await stage.udpProxy();
    const ada = await stage.join('ada');
    await ada.do(async me => {
      await me.publishTone(440, 0.3);
      await me.publishCamera({ width: 1280, height: 720 });
    });
    const bob = await stage.join('bob', { policy });
    const width = (what, test, ms) =>
      bob.until(
        what,
        async (me, source) => {
          const stream = await me.inbound('ada', 'camera');
          return stream && (0, eval)(source)(stream.frameWidth) ? stream : false;
        },
        test.toString(),
        ms,
      );
    await width('the high layer over a fast link', w => w === 1280);
    proxy.squeeze(THIN_BPS);
    await width('a lower layer over the slow link', w => w > 0 && w < 1280, DOWN_MS);
    const before = { video: await bob.inbound('ada', 'camera'), audio: await bob.inbound('ada', 'microphone') };
    const video = await bob.decodes('ada', 'camera', 60);
    const audio = await bob.hears('ada');
    assert.ok(video.totalFreezesDuration - before.video.totalFreezesDuration < 2, `frozen for ${video.totalFreezesDuration} s`);
    const concealed =
      (audio.concealedSamples - before.audio.concealedSamples) / Math.max(1, audio.totalSamplesReceived - before.audio.totalSamplesReceived);
    assert.ok(concealed < 0.1, `${concealed} of the audio concealed`);
    proxy.squeeze(Infinity);
    await width('the high layer again', w => w === 1280, UP_MS);
  });
});
