// The profiles of the mobile SDKs meet Chromium, and resume. This story also passes against LiveKit's server.
import { until } from '../../lib/check.mjs';
import { CLIENTS, inBrowser, meets } from '../../lib/clients.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { PROFILES } from '../../lib/phone.mjs';

forEachMode(Object.keys(PROFILES), () => {
  test('phones join and resume', async ({ stage }) => {
    const ada = await inBrowser(stage, 'ada');
    const guest = await CLIENTS[stage.mode](stage, { url: stage.node.ws });
    try {
      await meets(ada, guest, 'before');
      guest.phone.interrupt();
      await until('the phone has resumed', () => guest.phone.resumes);
      await meets(ada, guest, 'after');
    } finally {
      await guest.close();
    }
  });
});
