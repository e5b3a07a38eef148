// The only host leaves: once with a hand-over, and once without, so that a stand-in logs in from the waiting room.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { awaitMembers, withCluster } from '../../lib/cluster.mjs';
import { smallCamera } from '../../lib/devices.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { awaitConnected, clickButton, followLink, hostOf, inMeeting, inspect, killHost, logIn, SCREENS, WITH_LOGIN } from '../../lib/meeting.mjs';

const NAMES = ['one', 'two', 'three'];

const heading = (page, name) => page.getByRole('heading', { name }).waitFor();
const titled = (page, pattern) => until(`the title matches ${pattern}`, async () => assert.match(await page.title(), pattern) ?? true);

async function admitInPeople(stage, host, guest, name) {
  await heading(guest, 'The host will let you in soon');
  await titled(host, /1 person wants to join · Meeting on /);
  await host.locator('[data-control=people] .badge[data-count="1"]').waitFor();
  await host.click('[data-control=people]');
  await inspect(stage, host, 'people-waiting');
  await host
    .locator('[data-panel=people]')
    .getByRole('button', { name: `Admit ${name}` })
    .click();
  await inMeeting(guest);
  await titled(host, /^(\(1\) )?Meeting on /);
  await host.keyboard.press('Escape');
}

forEachMode(Object.keys(SCREENS), mode => {
  const tag = mode === 'desktop' ? '@gate' : [];

  test('the last host hands over, and people who wait without a host are told and can log in', { tag }, ({ stage }) =>
    withCluster(NAMES, WITH_LOGIN, async nodes => {
      await awaitMembers(nodes);
      const open = async () => (await stage.open('about:blank', { viewport: SCREENS[stage.mode], init: smallCamera })).page;
      const [ada, bob, cem, dan] = [await open(), await open(), await open(), await open()];
      await ada.goto(`${nodes[0].url}/meet`);
      await logIn(ada);
      await ada.click('[data-control=start-now]');
      await inMeeting(ada);
      await ada.click('[data-control=camera]');
      assert.equal(await ada.locator('.tile.own .tile-name').textContent(), 'ada (you)');

      const { pathname } = new URL(ada.url());
      const room = pathname.split('/')[2];
      const host = await hostOf(nodes, NAMES, room);
      const link = nodes.find(node => node !== host).url + pathname;
      await followLink(bob, link, 'Bob');
      await admitInPeople(stage, ada, bob, 'Bob');

      await ada.click('[data-control=leave]');
      await ada.getByText("You're the only host.").waitFor();
      await inspect(stage, ada, 'hand-over');
      await clickButton(ada, 'Make host and leave');
      await bob.getByText("You're now a host.").waitFor();
      await ada.getByRole('button', { name: 'Rejoin' }).waitFor();
      await followLink(cem, link, 'Cem');
      await admitInPeople(stage, bob, cem, 'Cem');

      await bob.click('[data-control=leave]');
      await bob.click('[data-control=leave-now]');
      await followLink(dan, link, 'Dan');
      await heading(dan, 'No host is in the meeting');
      await cem.getByText('1 person is waiting, but no host is here to let them in.').waitFor();
      await titled(cem, /1 person wants to join/);
      await inspect(stage, dan, 'stranded-outside');
      await inspect(stage, cem, 'stranded-inside');

      await killHost(nodes, NAMES, room);
      await awaitConnected([cem, dan]);
      await cem.reload();
      await cem.locator('[data-card=stranded]').waitFor();
      await clickButton(dan, 'Log in');
      await clickButton(dan, 'Cancel');
      await heading(dan, 'No host is in the meeting');
      await clickButton(dan, 'Log in');
      await logIn(dan);
      await inMeeting(dan);
      await dan.locator('.tile.own .tile-mark[aria-label=Host]').waitFor({ state: 'attached' });
      await cem.locator('[data-card=stranded]').waitFor({ state: 'detached' });
    }),
  );
});
