// Firefox at `starling --dev`, as in the README's first example, although it sends no media to loopback addresses. It
// acknowledges only video here, as Firefox 140 does: packets of audio must not count as lost.
import assert from 'node:assert/strict';
import { Firefox } from '../../lib/firefox.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needFirefox } from '../../lib/needs.mjs';
import { Node } from '../../lib/node.mjs';

const FRAMES = 100; // about five seconds; the picture used to shrink within three

const videoStats = async () => {
  const reports = await Promise.all(window.peerConnections.map(connection => connection.getStats()));
  const received = reports.flatMap(report => [...report.values()]).filter(stat => stat.type === 'inbound-rtp');
  const video = received.find(stat => stat.kind === 'video' && stat.framesDecoded > 0);
  const isAudible = received.some(stat => stat.kind === 'audio' && stat.packetsReceived > 0);
  return video && isAudible && { height: video.frameHeight, frames: video.framesDecoded };
};

test('Firefox on the meeting page of a development node keeps 720p beside audio', async ({ stage }) => {
  needFirefox();
  const closing = [];
  try {
    const node = await Node.start();
    closing.unshift(() => node.stop());
    const firefox = await Firefox.open({ 'media.navigator.audio.use_transport_cc': false });
    closing.unshift(() => firefox.close());
    const ada = await stage.join('ada', { url: node.ws });
    await ada.do(me => me.publishTone(440, 0.3));
    await ada.do(me => me.publishCamera({ width: 1280, height: 720 }));
    const query = new URLSearchParams({ room: stage.room, name: 'Bob', autojoin: '1', cam: '0', mic: '0' });
    const page = await firefox.page(`${node.url}/meet?${query}`, { viewport: { width: 2560, height: 1440 } });
    const has = (what, condition) => page.until(what, `async () => { const now = await (${videoStats})(); return now && ${condition} && now; }`);
    const first = await has('720p with audio', 'now.height === 720');
    const last = await has(`${FRAMES} more frames`, `(now.height < 720 || now.frames > ${first.frames + FRAMES})`);
    assert.equal(last.height, 720);
  } finally {
    for (const close of closing) await close();
  }
});
