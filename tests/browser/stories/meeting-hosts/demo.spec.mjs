// The first minute after `make run`: one browser is the host in one tab, and a guest in another.
import assert from 'node:assert/strict';
import { awaitMembers, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, followLink, inMeeting, lookAt, openActivity } from '../../lib/meeting.mjs';

test('the demo has a start page and a host, and its field for rooms follows titles and links', { tag: '@gate' }, ({ stage }) =>
  withCluster(['one'], ['--set', 'meetings.access=open', '--set', 'meetings.demo=true'], async nodes => {
    await awaitMembers(nodes);
    const start = `${nodes[0].url}/meet`;
    const { page: host } = await stage.open(start);
    await host.click('[data-control=new-meeting]');
    await host.getByLabel('Title', { exact: true }).fill('Weekly team sync');
    await host.click('[data-control=save-meeting]');
    const link = await host.locator('.start-link').textContent();
    assert.deepEqual(await lookAt(stage, host, 'demo-start'), []);

    const type = async text => {
      await host.goto(start);
      await host.fill('[name=room]', text);
      await clickButton(host, 'Join');
    };
    await type('https://example.org/j/123');
    await host.getByText("This isn't a link to a meeting.").waitFor();
    await type('team sync');
    await host.getByRole('dialog', { name: 'No meeting found' }).getByRole('link', { name: 'Weekly team sync' }).waitFor();
    for (const text of ['weekly team sync ', `${'Agenda. '.repeat(20)}\nJoin at ${link}.`]) {
      await type(text);
      await host.waitForURL(link);
    }
    await followLink(host, link, 'Ada');
    await inMeeting(host);

    // The lobby's field follows an invitation too.
    const guest = await host.context().newPage();
    await guest.goto(`${start}?room=other&name=Bob&cam=0&mic=0`);
    await guest.fill('[name=room]', `${'Agenda. '.repeat(20)}${link}`);
    await guest.click('[data-control=join]');
    await guest.waitForURL(link);
    await followLink(guest, link, 'Bob');
    await host.click('[data-control=admit]');
    await inMeeting(guest);
    await openActivity(host, 'breakouts');
    await host.getByText('2 people').waitFor();

    await guest.goto(`${start}?room=scripted&identity=cem&autojoin=1&cam=0&mic=0`);
    await inMeeting(guest);
    assert.equal(await guest.evaluate(() => window.starling.room.localParticipant.identity), 'cem');
  }),
);
