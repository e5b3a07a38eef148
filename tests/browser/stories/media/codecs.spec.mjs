// Each video codec is published as requested, and decoded by two participants, one of whom joins late.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  for (const codec of ['AV1', 'H264', 'VP8', 'VP9']) {
    const mimeType = `video/${codec}`;

    test(`${codec} is published and decoded, also after a late join`, async ({ stage }) => {
      const [ada, bob] = await Promise.all([stage.join('ada'), stage.join('bob')]);
      const able = await ada.do((_, mime) => RTCRtpSender.getCapabilities('video').codecs.some(each => each.mimeType === mime), mimeType);
      test.skip(!able, `this Chromium does not encode ${mimeType}`);
      await ada.do((me, videoCodec) => me.publishCamera({ videoCodec }), codec.toLowerCase());
      const seen = await bob.decodes('ada', 'camera', 20);
      assert.equal(seen.codec, mimeType);
      const outbound = await ada.do(me => me.outbound('camera'));
      assert.ok(outbound.every(stream => stream.codec === mimeType));
      const late = await stage.join('late');
      const seenLate = await late.decodes('ada', 'camera', 20);
      assert.equal(seenLate.codec, mimeType);
    });
  }
});
