// ffmpeg sends over RTMP, with and without B-frames, and over WHIP, which needs version 8. Chromium and Firefox watch with
// livekit-client and over WHEP, and Chromium publishes simulcast over WHIP.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import path from 'node:path';
import { Firefox } from '../../lib/firefox.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needFirefox, needProgram } from '../../lib/needs.mjs';
import { FOR_FIREFOX, Node } from '../../lib/node.mjs';
import { PageServer } from '../../lib/page_server.mjs';

const FILES = { '/subscriber': ['page/subscriber.html', 'text/html'], '/subscriber.js': ['page/subscriber.js', 'text/javascript'] };
const SOURCE =
  '-v error -re -f lavfi -i testsrc2=s=640x360:r=15 -f lavfi -i sine=f=440,volume=4 -c:v libx264 -preset veryfast -pix_fmt yuv420p -g 15';
const FFMPEG_8 = process.env.FFMPEG_8 ?? path.resolve(import.meta.dirname, '../../../../target/tools/ffmpeg-8/bin/ffmpeg');
const SENDERS = {
  plain: ['RTMP_INPUT', '-tune zerolatency -c:a aac -f flv'],
  'b-frames': ['RTMP_INPUT', '-bf 2 -c:a aac -f flv'],
  whip: ['WHIP_INPUT', '-tune zerolatency -profile:v baseline -c:a libopus -ar 48000 -ac 2 -f whip'],
};

/** Runs in a page: offers to receive, or with `publishes` to send the camera in three layers. */
async function negotiate({ url, token, publishes }) {
  const peer = new RTCPeerConnection();
  const media = publishes && (await navigator.mediaDevices.getUserMedia({ audio: true, video: { width: 1280, height: 720 } }));
  const sendEncodings = [4, 2, 1].map((scaleResolutionDownBy, index) => ({ rid: 'lmh'[index], scaleResolutionDownBy }));
  for (const track of media ? media.getTracks() : [])
    peer.addTransceiver(track, { direction: 'sendonly', ...(track.kind === 'video' && { sendEncodings }) });
  for (const kind of media ? [] : ['audio', 'video']) peer.addTransceiver(kind, { direction: 'recvonly' });
  await peer.setLocalDescription();
  const headers = { 'content-type': 'application/sdp', authorization: `Bearer ${token}` };
  const response = await fetch(url, { method: 'POST', headers, body: peer.localDescription.sdp });
  if (response.status !== 201) throw new Error(`${response.status}: ${await response.text()}`);
  await peer.setRemoteDescription({ type: 'answer', sdp: await response.text() });
  const received = async () => [...(await peer.getStats()).values()].filter(each => each.type === 'inbound-rtp');
  for (
    let tries = 0;
    !publishes && (await received()).filter(each => each.framesDecoded > 20 || each.packetsReceived * (each.kind === 'audio') > 50).length < 2;
    tries++
  ) {
    if (tries > 200) throw new Error(`nothing plays: ${JSON.stringify(await received())}`);
    await new Promise(resolve => setTimeout(resolve, 100));
  }
  window.peer = peer;
  if (publishes) return 200;
  const { status } = await fetch(response.headers.get('location'), { method: 'DELETE', headers });
  peer.close();
  return status;
}

test('streams enter a room over RTMP and WHIP, and leave it over WHEP', async ({ stage }) => {
  needFirefox();
  needProgram('ffmpeg');
  test.skip(!existsSync(FFMPEG_8), 'needs ffmpeg from conda-forge');
  const closing = [];
  try {
    const node = await Node.start([...FOR_FIREFOX, '--capacity', '16000m,1000Mbps']);
    closing.unshift(() => node.stop());
    const pages = await PageServer.open(FILES);
    closing.unshift(() => pages.close());
    const firefox = await Firefox.open({}, { h264: true });
    closing.unshift(() => firefox.close());
    const ada = await stage.join('ada', { url: node.ws });
    const fox = await firefox.page(`${pages.url}subscriber`);
    await fox.evaluate(join => window.subscriber.join(join), { script: '/livekit-client.umd.js', url: node.ws, token: stage.token('fox') });
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${stage.token('admin', { video: { ingressAdmin: true } })}` };
    for (const [identity, [input_type, options]] of Object.entries(SENDERS)) {
      const body = JSON.stringify({ input_type, room_name: stage.room, participant_identity: identity });
      const { url, stream_key } = await (
        await fetch(new URL('/twirp/livekit.Ingress/CreateIngress', node.url), { method: 'POST', headers, body })
      ).json();
      const ffmpeg = spawn(identity === 'whip' ? FFMPEG_8 : 'ffmpeg', `${SOURCE} ${options} ${url}/${stream_key}`.split(' '), {
        stdio: 'ignore',
      });
      closing.unshift(() => ffmpeg.kill('SIGKILL'));
      await ada.decodes(identity, 'camera', 20);
      await ada.hears(identity);
      await fox.until(
        `20 frames of ${identity}`,
        name => window.subscriber.videos().some(video => video.identity === name && video.frames > 20),
        identity,
      );
      for (const page of [ada.page, fox]) {
        const status = await page.evaluate(negotiate, { url: new URL(`/whep/${identity}`, node.url).href, token: stage.token('viewer') });
        if (status !== 200) throw new Error(`DELETE: ${status}`);
      }
      ffmpeg.kill();
    }
    const bob = await stage.participant('bob');
    await bob.page.evaluate(negotiate, { url: new URL('/whip/v1', node.url).href, token: stage.token('bob'), publishes: true });
    await ada.decodes('bob', 'camera', 20);
    await ada.hears('bob');
  } finally {
    for (const close of closing) await close();
  }
});
