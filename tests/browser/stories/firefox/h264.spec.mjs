// Firefox names only the baseline profiles of H264, but decodes the high profile too. It receives such a camera whether the
// server makes the offer (livekit-client 2.15.7) or the client does.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { Firefox } from '../../lib/firefox.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needFirefox, needProgram } from '../../lib/needs.mjs';
import { FOR_FIREFOX, Node } from '../../lib/node.mjs';
import { PageServer } from '../../lib/page_server.mjs';

const PACKAGES = ['livekit-client', 'livekit-client-2.15.7'];
const FILES = {
  '/subscriber': ['page/subscriber.html', 'text/html'],
  '/subscriber.js': ['page/subscriber.js', 'text/javascript'],
  ...Object.fromEntries(PACKAGES.map(name => [`/${name}.js`, [`node_modules/${name}/dist/livekit-client.umd.js`, 'text/javascript']])),
};
const PICTURE = ['-f', 'lavfi', '-i', 'testsrc2=size=640x360:rate=20:duration=1'];
const ENCODER = ['-c:v', 'libx264', '-profile:v', 'high', '-tune', 'zerolatency', '-x264-params', 'aud=1', '-b:v', '400k'];

test('Firefox decodes a camera in the high profile of H264', async ({ stage }) => {
  needFirefox();
  needProgram('ffmpeg');
  const folder = mkdtempSync(path.join(tmpdir(), 'starling-h264-'));
  const closing = [() => rmSync(folder, { recursive: true })];
  try {
    const file = path.join(folder, 'camera.h264');
    execFileSync('ffmpeg', ['-v', 'error', ...PICTURE, ...ENCODER, file]);
    const node = await Node.start(FOR_FIREFOX);
    closing.unshift(() => node.stop());
    const pages = await PageServer.open(FILES);
    closing.unshift(() => pages.close());
    const firefox = await Firefox.open({}, { h264: true });
    closing.unshift(() => firefox.close());
    const ada = await stage.sdk('go', 'ada', { url: node.ws, options: { single: false, h264: true } });
    closing.unshift(() => ada.close());
    await ada.do('publish_h264', { file });
    for (const name of PACKAGES) {
      const page = await firefox.page(`${pages.url}subscriber`);
      await page.evaluate(join => window.subscriber.join(join), { script: `/${name}.js`, url: node.ws, token: stage.token(name) });
      await page.until(`20 frames with ${name}`, () => window.subscriber.videos().some(video => video.height === 360 && video.frames > 20));
      await page.close();
    }
  } finally {
    for (const close of closing) await close();
  }
});
