// A teacher's slides return after a shared screen, a video and a second join, and pupils reach the teacher while the public chat is locked.
import assert from 'node:assert/strict';
import { callApi, INTEGRATIONS, signedUrl, withSite } from '../../lib/applications.mjs';
import { until } from '../../lib/check.mjs';
import { getAdmin, moveRoom } from '../../lib/cluster.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { awaitConnected, clickButton, hostOf, inMeeting, lookAt, openActivity, ROOM_MODES, say, withMeeting } from '../../lib/meeting.mjs';
import { awaitSlide, BLUE, drawAcross, GREEN, RED, slides } from '../../lib/pdf.mjs';
import { playVideo } from '../../lib/video_file.mjs';

const NAMES = ['one', 'two', 'three'];
const YELLOW = [230, 200, 40];
const GREY = [120, 120, 120];

/** Runs in a page: a screen of one colour, which the user declines to share while `window.declines` is set. */
function fakeScreen(colour) {
  navigator.mediaDevices.getDisplayMedia = async () => {
    if (window.declines) throw new DOMException('cancelled', 'NotAllowedError');
    const canvas = Object.assign(document.createElement('canvas'), { width: 640, height: 360 });
    const context = Object.assign(canvas.getContext('2d'), { fillStyle: `rgb(${colour})` });
    setInterval(() => context.fillRect(0, 0, 640, 360), 100);
    window.screenStream = canvas.captureStream(10);
    return window.screenStream;
  };
}

async function awaitSecondSlide(teacher, pupil) {
  await teacher.getByText('2 of 3').waitFor();
  await awaitSlide(pupil, GREEN);
  await awaitSlide(pupil, RED, 0.0003);
}

async function chat(stage, ada, bob) {
  await openActivity(bob, 'polls');
  await bob.getByText('No polls').waitFor();
  assert.equal(await bob.getByRole('button', { name: 'New poll' }).count(), 0);
  for (const page of [ada, bob]) await page.click('[data-control=chat]');
  await bob.getByPlaceholder('Private message to Ada').waitFor();
  await bob.selectOption('[data-control=chat-to]', '');
  await bob.getByText('You can only send private messages.').waitFor();
  assert.equal(await bob.getByRole('button', { name: 'Attach files' }).count(), 0);
  assert.deepEqual(await lookAt(stage, bob, 'class-chat-locked'), []);
  await bob.selectOption('[data-control=chat-to]', { label: 'Host: Ada' });
  await say(bob, 'I cannot hear you');
  await ada.locator('.chat-row', { hasText: 'I cannot hear you' }).waitFor();

  await openActivity(ada, 'locks');
  assert.deepEqual(await lookAt(stage, ada, 'class-locks'), []);
  await ada.getByRole('switch', { name: 'Send files' }).check();
  await bob.getByRole('button', { name: 'Attach files' }).waitFor();
  await ada.getByRole('switch', { name: 'Create polls' }).check();
  await openActivity(bob, 'polls');
  await bob.getByRole('button', { name: 'New poll' }).waitFor();
}

async function interrupt(stage, ada, bob) {
  await ada.evaluate(fakeScreen, GREY);
  await ada.evaluate(() => (window.declines = true));
  await clickButton(ada, 'Share screen');
  await ada.evaluate(() => (window.declines = false));
  await awaitSecondSlide(ada, bob);

  const byButton = () => clickButton(ada, 'Stop sharing');
  const byBrowser = () => ada.evaluate(() => window.screenStream.getVideoTracks()[0].dispatchEvent(new Event('ended')));
  for (const stop of [byButton, byBrowser]) {
    await clickButton(ada, 'Share screen');
    await awaitSlide(bob, GREY, 0.9);
    await stop();
    await awaitSecondSlide(ada, bob);
  }
  await stage.screenshot(bob, 'class-slides-returned');

  await playVideo(ada);
  await awaitSlide(bob, BLUE, 0.9);
  await clickButton(ada, 'Stop presenting');
  await awaitSecondSlide(ada, bob);
}

async function lesson(stage, nodes, site) {
  const pdf = await slides((await stage.open(site)).page, [YELLOW, GREEN, YELLOW]);
  const body = `<modules><module name="presentation"><document name="week 1.pdf">${pdf.toString('base64')}</document></module></modules>`;
  const created = await callApi(
    nodes[0],
    'create',
    { meetingID: 'maths', logoutURL: site, muteOnStart: true, lockSettingsDisablePublicChat: true },
    body,
  );
  stage.room = `bbb-${/<internalMeetingID>(.*?)</.exec(created)[1]}`;
  const join = async (fullName, role) => {
    const { page } = await stage.open(signedUrl(nodes[0], 'join', { meetingID: 'maths', fullName, userID: fullName, role }));
    await page.click('[data-control=join]');
    await inMeeting(page);
    return page;
  };

  const ada = await join('Ada', 'MODERATOR');
  const bob = await join('Bob', 'VIEWER');
  await clickButton(ada, 'Next slide');
  await awaitSlide(bob, GREEN);
  await Promise.all([ada.waitForResponse(/slides\/draw/), drawAcross(ada, '.slide canvas')]);
  await interrupt(stage, ada, bob);
  await chat(stage, ada, bob);

  // She closes the tab while sharing her screen, and the room moves before she is back.
  await clickButton(ada, 'Share screen');
  await awaitSlide(bob, GREY, 0.9);
  await ada.goto(site);
  await bob.locator('.tile[data-kind=screen]').waitFor({ state: 'detached' });
  const target = (await hostOf(nodes, NAMES, stage.room)) === nodes[1] ? 2 : 1;
  await moveRoom(nodes[0], stage.room, NAMES[target]);
  const second = await join('Ada', 'MODERATOR');
  await awaitSecondSlide(second, bob);
  await stage.screenshot(second, 'class-slides-rejoined');

  // Her next device gets the slides only once this one is gone. The room's host dies before that.
  const third = await join('Ada', 'MODERATOR');
  await awaitSlide(third, GREEN);
  assert.equal(await third.locator('.slide').count(), 0);
  await until('the room has a standby', async () => (await getAdmin(nodes[0], 'rooms')).rooms.find(({ name }) => name === stage.room).standby);
  process.kill(nodes[target].pid, 'SIGKILL');
  await awaitConnected([second, third, bob]);
  await second.click('[data-control=chat]');
  await say(second, 'I am changing to my laptop');
  await second.context().close();
  await awaitSecondSlide(third, bob);
  await clickButton(third, 'Next slide');
  await awaitSlide(bob, YELLOW);

  await clickButton(third, 'Stop presenting');
  await bob.locator('.tile[data-kind=screen]').waitFor({ state: 'detached' });
}

forEachMode(ROOM_MODES, () => {
  test("a teacher's slides return after a shared screen and a second join, and pupils start with locks", ({ stage }) =>
    withMeeting(stage, NAMES, INTEGRATIONS, nodes => withSite(site => lesson(stage, nodes, site))));
});
