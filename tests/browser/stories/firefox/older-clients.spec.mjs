// Older versions of livekit-client in Firefox receive the camera of a participant who joined before them in full size, and her
// shared screen beside it. They find a track's publication by the ids of the media stream.
import { Firefox } from '../../lib/firefox.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needFirefox } from '../../lib/needs.mjs';
import { FOR_FIREFOX, Node } from '../../lib/node.mjs';
import { PageServer } from '../../lib/page_server.mjs';

const VERSIONS = ['1.15.13', '2.15.7', '2.15.16', '2.16.1'];
const scriptOf = version => `/livekit-client-${version}.js`;
const FILES = {
  '/subscriber': ['page/subscriber.html', 'text/html'],
  '/subscriber.js': ['page/subscriber.js', 'text/javascript'],
  ...Object.fromEntries(
    VERSIONS.map(version => [scriptOf(version), [`node_modules/livekit-client-${version}/dist/livekit-client.umd.js`, 'text/javascript']]),
  ),
};

/** Waits until these videos, sources with heights, have new frames. */
async function awaitVideos(page, version, wanted) {
  const before = await page.evaluate(() => window.subscriber.videos());
  const isNew = ([expected, earlier]) =>
    Object.entries(expected).every(([source, height]) => {
      const last = earlier.find(video => video.source === source)?.frames ?? 0;
      return window.subscriber.videos().some(video => video.source === source && video.height === height && video.frames > last);
    });
  await page.until(`${JSON.stringify(wanted)} with livekit-client ${version}`, isNew, [wanted, before]);
}

test('older clients in Firefox tell the camera from the shared screen', { tag: '@timed' }, async ({ stage }) => {
  needFirefox();
  const closing = [];
  try {
    const node = await Node.start(FOR_FIREFOX);
    closing.unshift(() => node.stop());
    const pages = await PageServer.open(FILES);
    closing.unshift(() => pages.close());
    const firefox = await Firefox.open();
    closing.unshift(() => firefox.close());
    const ada = await stage.join('ada', { url: node.ws });
    await ada.do(me => me.publishCamera({ width: 1280, height: 720 }));
    for (const version of VERSIONS) {
      const page = await firefox.page(`${pages.url}subscriber`);
      const token = stage.token(`firefox-${version}`);
      await page.evaluate(join => window.subscriber.join(join), { script: scriptOf(version), url: node.ws, token });
      await awaitVideos(page, version, { camera: 720 });
      await ada.do(me =>
        me.room.localParticipant.setScreenShareEnabled(
          true,
          { audio: false, resolution: { width: 960, height: 540, frameRate: 5 } },
          { simulcast: false },
        ),
      );
      const { height } = await page.until('a shared screen', () =>
        window.subscriber.videos().find(video => video.source === 'screen_share' && video.height > 0),
      );
      await awaitVideos(page, version, { camera: 720, screen_share: height });
      await ada.do(me => me.room.localParticipant.setScreenShareEnabled(false));
      await page.close();
    }
  } finally {
    for (const close of closing) await close();
  }
});
