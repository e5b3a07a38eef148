// WordPress with the unmodified BigBlueButton plugin of Blindside Networks.
import assert from 'node:assert/strict';
import { INTEGRATIONS, SECRET } from '../../lib/applications.mjs';
import { sleep, until } from '../../lib/check.mjs';
import { moveRoom } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, hostOf, inMeeting, killHost, withMeeting } from '../../lib/meeting.mjs';
import { needVariable } from '../../lib/needs.mjs';
import { awaitSlide, BLUE, GREEN, presentPdf, shareOfColour } from '../../lib/pdf.mjs';
import { withWordPress } from '../../lib/wordpress.mjs';

const NAMES = ['one', 'two', 'three'];
const ROOM = `echo get_permalink(wp_insert_post(['post_type' => 'bbb-room', 'post_title' => 'Maths 7B', 'post_status' => 'publish', 'post_author' => 1,
  'meta_input' => ['bbb-room-moderator-code' => 'teach', 'bbb-room-viewer-code' => 'learn', 'bbb-room-meeting-id' => 'maths', 'bbb-room-recordable' => 'true']]));`;
/** Time for which each slide is recorded. */
const SLIDE_MS = 5000;

async function lesson(stage, nodes, site, roomUrl) {
  const { page: ada } = await stage.open(`${site}/wp-login.php`);
  await ada.request.post(`${site}/wp-login.php`, { form: { log: 'ada', pwd: 'secret' }, maxRedirects: 0 });
  await ada.goto(`${site}/wp-admin/admin.php?page=bbb-room-server-settings`);
  await ada.fill('[name=bbb_url]', `${nodes[0].url}/bigbluebutton/`);
  await ada.fill('[name=bbb_salt]', SECRET);
  await ada.keyboard.press('Enter');
  await ada.getByText('Success').waitFor();

  await ada.goto(roomUrl);
  const { page: bob } = await stage.open(roomUrl);
  await bob.fill('[name=bbb_meeting_username]', 'Bob Müller');
  await bob.fill('[name=bbb_meeting_access_code]', 'learn');
  for (const page of [ada, bob]) {
    await clickButton(page, 'Join');
    await page.click('[data-control=join]');
    await inMeeting(page);
  }
  await bob.click('[data-control=camera]');
  await ada.locator('.tile.playing', { hasText: 'Bob Müller' }).waitFor();
  const room = await ada.evaluate(() => window.starling.room.name);
  // WordPress has only the address of the first node.
  if ((await hostOf(nodes, NAMES, room)) === nodes[0]) await moveRoom(nodes[0], room, 'two');
  await presentPdf(ada, [BLUE, GREEN]);
  await awaitSlide(bob, BLUE);
  await ada.click('[data-control=record]');
  await bob.locator('[data-recording=on]').waitFor();
  await sleep(SLIDE_MS);
  await killHost(nodes, NAMES, room);
  await clickButton(ada, 'Next slide');
  await awaitSlide(bob, GREEN);
  await sleep(SLIDE_MS);
  await ada.click('[data-control=leave]');
  await clickButton(ada, 'End for everyone');
  await ada.locator('dialog .primary.danger').click();
  await bob.waitForURL(url => url.origin === site);

  const link = bob.locator('.bbb-recording-link a');
  await until('the recording is listed', () => bob.goto(roomUrl).then(() => link.count()), 240_000, 2000);
  await bob.goto(await link.getAttribute('href'));
  assert.match(await bob.locator('h1').textContent(), /Maths 7B/);
  await bob.locator('video').evaluate(video => video.play());
  for (const colour of [BLUE, GREEN])
    await until(`the recording shows ${colour}`, async () => (await bob.evaluate(shareOfColour, ['video', colour, 45])) > 0.1);
  assert.ok(await bob.locator('video').evaluate(video => video.webkitAudioDecodedByteCount > 0));
  await stage.screenshot(bob, 'wordpress-recording');
}

test('WordPress holds a meeting whose host dies, and plays its recording', { tag: ['@release', '@wordpress'] }, ({ stage }) => {
  const plugin = needVariable('BBB_WORDPRESS_PLUGIN');
  return withWordPress(plugin, ROOM, (site, roomUrl) => withMeeting(stage, NAMES, INTEGRATIONS, nodes => lesson(stage, nodes, site, roomUrl)));
});
