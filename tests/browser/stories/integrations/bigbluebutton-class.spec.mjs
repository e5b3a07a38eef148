// A class that comes from a learning platform: its privacy, its slides over a reload and a dead node, and its end.
import assert from 'node:assert/strict';
import { callApi, INTEGRATIONS, signedUrl, withSite } from '../../lib/applications.mjs';
import { until } from '../../lib/check.mjs';
import { getAdmin } from '../../lib/cluster.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { awaitConnected, clickButton, hostOf, inMeeting, lookAt, openActivity, ROOM_MODES, say, withMeeting } from '../../lib/meeting.mjs';
import { awaitSlide, BLUE, drawAcross, GREEN, RED, slides } from '../../lib/pdf.mjs';

const NAMES = ['one', 'two', 'three'];
const TITLE = 'Maths <b>7B</b> & "friends"';

/** Waits until the client has exactly these people, each with the sources that it receives from them. */
const awaitReceived = (page, expected) =>
  until(`the client receives ${JSON.stringify(expected)}`, async () => {
    const received = await page.evaluate(() =>
      [...window.starling.room.remoteParticipants.values()].map(({ name, trackPublications }) => [
        name,
        [...trackPublications.values()]
          .flatMap(({ track, source, isMuted }) => (track && !isMuted && source !== 'screen_share' ? source : []))
          .sort()
          .join(),
      ]),
    );
    assert.deepEqual(Object.fromEntries(received), expected);
    return true;
  });

async function lesson(stage, nodes, site) {
  const { page: ada } = await stage.open(site);
  const body = `<modules><module name="presentation"><document name="week 1.pdf">${(await slides(ada, [BLUE, BLUE, GREEN])).toString('base64')}</document></module></modules>`;
  const settings = { name: TITLE, logoutURL: `${site}/course`, welcome: 'Welcome to <i>%%CONFNAME%%</i>', muteOnStart: true, record: true };
  const privacy = { guestPolicy: 'ASK_MODERATOR', webcamsOnlyForModerator: true, lockSettingsHideUserList: true, disabledFeatures: 'polls' };
  const created = await callApi(nodes[0], 'create', { meetingID: 'maths', ...settings, ...privacy }, body);
  stage.room = `bbb-${/<internalMeetingID>(.*?)</.exec(created)[1]}`;
  const link = (node, fullName, role) =>
    signedUrl(node, 'join', { meetingID: 'maths', fullName, role, guest: false, avatarURL: `${site}/avatar.svg` });
  const enter = page => page.click('[data-control=join]').then(() => inMeeting(page).then(() => page));

  await ada.goto(link(nodes[0], 'Ada', 'MODERATOR'));
  await ada.getByText('This meeting may be recorded.').waitFor();
  assert.equal(ada.url(), `${nodes[0].url}/meet`);
  assert.deepEqual(await lookAt(stage, ada, 'class-lobby'), []);
  await ada.reload();
  await enter(ada);
  const host = await hostOf(nodes, NAMES, stage.room);
  const [second, third] = nodes.filter(node => node !== host);
  const join = async (...who) => enter((await stage.open(link(...who))).page);
  const [bob, cem] = [await join(second, 'Bob', 'VIEWER'), await join(third, 'Cem', 'VIEWER')];
  assert.equal(await bob.locator('h1').textContent(), TITLE);
  await until('the avatar is shown', () =>
    bob
      .locator('.tile .portrait')
      .first()
      .evaluate(image => image.naturalWidth > 0),
  );
  await awaitSlide(bob, BLUE);

  await bob.click('[data-control=camera]');
  await awaitReceived(ada, { Bob: 'camera', Cem: '' });
  await awaitReceived(cem, { Ada: '' });
  await cem.getByText('3 people').waitFor();
  for (const expected of [{ Bob: 'microphone' }, {}, { Bob: 'microphone' }, {}]) {
    await bob.click('[data-control=mic]');
    await awaitReceived(cem, { Ada: '', ...expected });
  }
  for (const page of [bob, cem]) await page.click('[data-control=chat]');
  await say(bob, 'Good morning');
  await cem.locator('.chat-row', { hasText: /Bob.*Good morning/s }).waitFor();
  await cem.locator('.chat-row', { hasText: `Welcome to ${TITLE}` }).waitFor();
  await openActivity(ada, 'locks');
  await ada.getByLabel('See the list of people').click();
  await awaitReceived(cem, { Ada: '', Bob: '' });
  await ada.getByLabel("See other guests' cameras").click();
  await awaitReceived(cem, { Ada: '', Bob: 'camera' });
  await ada.getByLabel('See the list of people').click();
  await bob.click('[data-control=camera]');

  await ada.getByLabel('Go to page').fill('3');
  await ada.keyboard.press('Enter');
  await awaitSlide(cem, GREEN);
  await Promise.all([ada.waitForResponse(/slides\/draw/), drawAcross(ada, '.slide canvas')]);
  await ada.reload();
  await ada.getByText('3 of 3').waitFor();
  await awaitSlide(cem, RED, 0.0003);
  assert.deepEqual(await lookAt(stage, ada, 'class-presenter'), []);

  process.kill(host.pid, 'SIGKILL');
  await awaitConnected([ada, bob, cem]);
  const dan = await join(second, 'Dan', 'MODERATOR');
  await dan.click('[data-control=activities]');
  assert.equal(await dan.locator('[data-item=polls]').count(), 0);
  await dan.getByRole('menuitem', { name: 'Present week 1.pdf' }).click();
  await dan.getByText('3 of 3').waitFor();
  await ada.locator('.slide').waitFor({ state: 'detached' });
  await awaitSlide(ada, RED, 0.0003);
  await awaitReceived(cem, { Ada: '', Dan: '' });

  const identity = await cem.evaluate(() => window.starling.room.localParticipant.identity);
  const headers = { authorization: `Bearer ${await dan.evaluate(() => history.state.token)}` };
  await dan.request.post(`${second.url}/meet/room/breakouts/open`, { headers, data: { id: 'b', rooms: ['Red'], places: { [identity]: 1 } } });
  const inBreakout = () =>
    cem.waitForFunction(() => window.starling?.room?.state === 'connected' && window.starling.room.name.endsWith('breakout-1'));
  await inBreakout();
  await cem.reload();
  await inBreakout();

  await bob.click('[data-control=leave]');
  await bob.waitForURL(`${site}/course`);
  await dan.click('[data-control=leave]');
  await clickButton(dan, 'End for everyone');
  await dan.locator('dialog .primary.danger').click();
  await cem.getByText('The meeting has ended').waitFor();
  await cem.reload();
  await cem.waitForURL(`${site}/course`);
  assert.deepEqual((await getAdmin(second, 'rooms')).rooms, []);
}

forEachMode(ROOM_MODES, () => {
  test('a class from a learning platform keeps its privacy and its slides', ({ stage }) =>
    withMeeting(stage, NAMES, INTEGRATIONS, nodes => withSite(site => lesson(stage, nodes, site))));
});
