// Guests on phones join by link without an account; expired, withdrawn and damaged links say so; hosts invite.
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, inMeeting, logIn, PHONE, WITH_LOGIN } from '../../lib/meeting.mjs';
import { accessToken } from '../../lib/token.mjs';

const SMALL_PHONE = { width: 360, height: 640 };

async function api(stage, path, body) {
  const response = await fetch(`${stage.node.url}${path}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${accessToken({ video: { roomCreate: true } })}`, 'content-type': 'application/json' },
    body: JSON.stringify({ room: stage.room, ...body }),
  });
  assert.equal(response.status, 200, await response.clone().text());
  return response.json();
}

/** Makes the room's name Ada's, who is the first to open it. */
async function claimRoom(stage) {
  const post = (path, body, cookie = '') =>
    fetch(`${stage.node.url}/meet/${path}`, { method: 'POST', headers: { cookie, 'content-type': 'application/json' }, body: JSON.stringify(body) });
  const login = await post('session', { user: 'ada', password: 'correct horse' });
  const joined = await post('join', { room: stage.room }, login.headers.get('set-cookie').split(';')[0]);
  assert.equal(joined.status, 200);
}

/** A link of the same format that has expired. */
function expiredLink(room) {
  const derived = createHmac('sha256', 'secret').update('starling meeting link').digest('hex');
  const fields = Buffer.alloc(8);
  fields.writeUInt32BE(Math.floor(Date.now() / 1000) - 7200);
  fields.writeUInt32BE(3600 * 128, 4);
  const code = createHmac('sha256', derived).update(fields).update(room).digest().subarray(0, 8);
  return `/m/${room}/${Buffer.concat([fields, code]).toString('base64url')}`;
}

async function fitsPhone(page, what) {
  const overflow = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  assert.ok(overflow <= 0, `${what}: the page is ${overflow} px wider than the phone`);
  return (await accessibilityProblems(page)).map(problem => `${what}: ${problem}`);
}

test.use({ ownNode: WITH_LOGIN });

test('guests join by link on a phone, and hosts invite them', async ({ stage }) => {
  const problems = [];
  await claimRoom(stage);
  const { path } = await api(stage, '/meet/links', {});
  const guest = await stage.visit(`${path}?cam=0`, { viewport: PHONE });
  await guest.getByLabel('Your name').fill('Eve');
  assert.equal(await guest.getByLabel('Room').isVisible(), false);
  await stage.screenshot(guest, 'guest-link-phone');
  problems.push(...(await fitsPhone(guest, 'start page')));
  await guest.click('[data-control=join]');
  await inMeeting(guest);
  await stage.screenshot(guest, 'guest-meeting-phone');

  // The host logs in, and joins the same room by its name.
  const host = await stage.visit('/meet?cam=0&mic=0', { viewport: SMALL_PHONE });
  await host.getByRole('heading', { name: 'Log in', exact: true }).waitFor();
  await stage.screenshot(host, 'guest-login-phone');
  problems.push(...(await fitsPhone(host, 'login')));
  await logIn(host, 'wrong');
  await host.getByText('Incorrect username or password.').waitFor();
  await logIn(host);
  await host.getByLabel('Room').fill(stage.room);
  await stage.screenshot(host, 'guest-user-phone');
  problems.push(...(await fitsPhone(host, 'start page of a user')));
  await host.click('[data-control=join-by-name]');
  await host.click('[data-control=join]');
  await inMeeting(host);
  await host.getByText('2 people').waitFor({ state: 'attached' });

  // The host copies a link for further guests.
  await host.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await host.click('[data-control=invite]');
  await host.getByLabel('Expires after').selectOption({ label: '1 day' });
  await stage.screenshot(host, 'guest-invite-phone');
  problems.push(...(await fitsPhone(host, 'invitation')));
  await host.click('[data-control=create-link]');
  await host.getByText('Invite link copied.').waitFor();
  const invited = new URL(await host.evaluate(() => navigator.clipboard.readText()));
  assert.equal(invited.origin, stage.node.url);
  const second = await stage.visit(`${invited.pathname}?cam=0&mic=0&name=Joe`, { viewport: SMALL_PHONE });
  await second.click('[data-control=join]');
  await inMeeting(second);
  await host.getByText('3 people').waitFor({ state: 'attached' });

  // All links are withdrawn. A reload continues the meeting, for the host too.
  await host.click('[data-control=invite]');
  await host.click('[data-control=withdraw-links]');
  await host.getByRole('heading', { name: 'Revoke all links to this meeting?' }).waitFor();
  await clickButton(host, 'Revoke all links');
  await host.getByText('All links to this meeting have been revoked.').waitFor();
  for (const page of [guest, host]) {
    await page.reload();
    await inMeeting(page);
  }
  await host.getByText('3 people').waitFor({ state: 'attached' });
  await host.click('[data-control=people]');
  await host.getByRole('button', { name: 'Mute everyone' }).waitFor();

  const refused = [
    [path, 'This link is no longer valid', 'guest-withdrawn-phone'],
    [expiredLink(stage.room), 'This link has expired', 'guest-expired-phone'],
    [`/m/${stage.room}/${path.split('/').at(-1).slice(0, 15)}`, "This link doesn't work", 'guest-damaged-phone'],
  ];
  for (const [link, text, screenshot] of refused) {
    const page = await stage.visit(link, { viewport: SMALL_PHONE });
    await page.getByRole('heading', { name: text }).waitFor();
    await stage.screenshot(page, screenshot);
    problems.push(...(await fitsPhone(page, text)));
  }
  assert.deepEqual(problems, []);
});
