// The panels are downloaded when the meeting begins, which can be the moment at which the page's node dies.
import { until } from '../../lib/check.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { followLink, inMeeting, SCREENS, say } from '../../lib/meeting.mjs';

const PANELS = /\/assets\/later-[^/]*\.js$/;

test.use({ ownNode: ['--set', 'meetings.access=open'] });

forEachMode(Object.keys(SCREENS), mode => {
  const tag = mode === 'phone' ? '@gate' : [];

  test('the chat appears without a reload after its download has failed', { tag }, async ({ stage }) => {
    const { page } = await stage.open('about:blank', { viewport: SCREENS[stage.mode] });
    let refused = 0;
    await page.route(PANELS, route => {
      refused += 1;
      return route.abort('connectionrefused');
    });

    await followLink(page, `${stage.node.url}/m/${stage.room}`, 'Ada');
    await inMeeting(page);
    await page.getByText("Can't reach the server").first().waitFor();
    await until('the page has tried again', () => refused >= 3);

    await page.unroute(PANELS);
    await page.click('[data-control=chat]');
    await say(page, 'Still here');
    await page.locator('.chat-log', { hasText: 'Still here' }).waitFor();
  });
});
