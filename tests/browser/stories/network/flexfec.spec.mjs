// Chromium as a publisher with FlexFEC: the node recovers more packets than Chromium has retransmitted.
import assert from 'node:assert/strict';
import { Browser } from '../../lib/browser.mjs';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';

const RESTORED = 30;

/** Removes NACK from the server's answers, so that Chromium protects its video at any round-trip time. */
function withoutNack() {
  const { prototype } = window.RTCPeerConnection;
  const apply = prototype.setRemoteDescription;
  prototype.setRemoteDescription = function ({ type, sdp }) {
    return apply.call(this, { type, sdp: sdp.replaceAll(/a=rtcp-fb:\d+ nack\r\n/g, '') });
  };
}

/** Records a checksum of each encoded video frame that is sent or received. */
function recordFrames() {
  window.checksums = [];
  const record = endpoint => {
    const { readable, writable } = endpoint.createEncodedStreams();
    const transform = (frame, output) => {
      window.checksums.push(new Uint8Array(frame.data).reduce((sum, byte) => (sum * 31 + byte) | 0, 0));
      output.enqueue(frame);
    };
    readable.pipeThrough(new TransformStream({ transform })).pipeTo(writable);
  };
  window.RTCPeerConnection = class extends window.RTCPeerConnection {
    constructor(configuration) {
      super(configuration);
      this.addEventListener('track', ({ receiver }) => record(receiver));
    }

    addTransceiver(...values) {
      const transceiver = super.addTransceiver(...values);
      record(transceiver.sender);
      return transceiver;
    }
  };
}

test.use({ mode: 'v0' });

test('FlexFEC of a publisher restores lost video byte for byte', async ({ stage }) => {
  const browser = await Browser.open(['--force-fieldtrials=WebRTC-FlexFEC-03/Enabled/WebRTC-FlexFEC-03-Advertised/Enabled/']);
  try {
    const [ada, bob] = [await stage.participant('ada', { browser }), await stage.participant('bob')];
    await ada.page.evaluate(withoutNack);
    for (const participant of [ada, bob]) {
      await participant.page.evaluate(recordFrames);
      await participant.join(stage.node.ws, stage.token(participant.label), stage.options());
    }
    await ada.do(me => me.publishCamera({ simulcast: false, videoCodec: 'vp8' }));
    await bob.decodes('ada', 'camera', 20);
    await stage.node.impair({ media_in: 0.08 });
    await until(`${RESTORED} packets are restored`, async () => {
      const peers = (await stage.node.workers()).flatMap(worker => worker.peer_details);
      const [video] = await ada.do(async me => (await me.stats()).outbound);
      return peers.flatMap(peer => peer.layers).some(layer => layer.recovered - video.retransmittedPacketsSent >= RESTORED);
    });
    await bob.decodes('ada', 'camera', 20);
    const received = await bob.do(() => window.checksums);
    const sent = new Set(await ada.do(() => window.checksums));
    assert.ok(received.length > RESTORED, `${received.length} frames`);
    assert.equal(received.filter(checksum => !sent.has(checksum)).length, 0, 'every received frame is one that was sent');
  } finally {
    await browser.close();
  }
});
