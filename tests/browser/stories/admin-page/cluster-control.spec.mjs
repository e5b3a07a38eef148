// The admin page with three real nodes: logins and roles, all views, a drain, and the crash of the node that serves
// the page.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { sleep, until } from '../../lib/check.mjs';
import { getAdmin, openWebSocket, awaitMembers, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { BINARY } from '../../lib/node.mjs';
import { accessToken } from '../../lib/token.mjs';

const NAMES = ['one', 'two', 'three'];
const ROOMS = ['standup', 'design review', 'all hands', 'support', 'Ärzterunde', 'a/b?c'];
const PASSWORD = 'correct horse battery';
const ALIVE_AGAIN_MS = 3_000;
const SIZES = [
  [1440, 900],
  [390, 844],
];

function flags() {
  const hash = execFileSync(BINARY, ['password-hash'], { input: `${PASSWORD}\n`, encoding: 'utf8' }).trim();
  const user = (name, role) => `{name: ${name}, password_hash: '${hash}', role: ${role}}`;
  // As in production, except for the addresses: in development mode, requests from this machine need no login.
  return [
    '--set',
    'development=false',
    '--data-dir',
    'none',
    '--bind',
    '127.0.0.1',
    '--keys',
    'devkey: secret',
    '--set',
    "rtc.ips.includes=['127.0.0.0/8']",
    '--set',
    'cluster.bind=127.0.0.1',
    '--set',
    'room.departure_timeout=600',
    '--set',
    'room.empty_timeout=600',
    '--set',
    'scaling.pools={main: {min: 4, max: 6}}',
    '--set',
    `admin.users=[${user('ada', 'operator')}, ${user('vic', 'viewer')}]`,
  ];
}

async function logIn(page, user, password = PASSWORD) {
  await page.getByLabel('User').fill(user);
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Log in' }).click();
}

/** Rooms by node as the page shows them. */
const shown = page =>
  page.evaluate(() =>
    Object.fromEntries(
      [...document.querySelectorAll('.box')].map(box => [box.dataset.node, [...box.querySelectorAll('.cell')].map(cell => cell.dataset.room).sort()]),
    ),
  );

async function look(stage, page, url, problems) {
  const views = {
    topology: '/admin/',
    rooms: '/admin/rooms',
    room: `/admin/rooms/${encodeURIComponent(ROOMS[0])}`,
    node: '/admin/nodes/one',
    timeline: '/admin/timeline',
    recordings: '/admin/recordings',
    reports: '/admin/reports',
    meetings: '/admin/meetings',
    files: '/admin/files',
    scaling: '/admin/scaling',
    telephone: '/admin/telephone',
  };
  for (const [width, height] of SIZES) {
    await page.setViewportSize({ width, height });
    for (const [name, view] of Object.entries(views)) {
      await page.goto(url + view);
      await page.locator('.source[data-phase=live]').waitFor();
      await sleep(name === 'node' ? 2_500 : 700); // time for the charts to get data
      await stage.screenshot(page, `${name}-${width}`);
      const wide = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
      if (wide > 0) problems.push(`${name} at ${width} px overflows by ${wide} px`);
      problems.push(...(await accessibilityProblems(page)).map(fault => `${name} at ${width} px: ${fault}`));
    }
  }
  await page.setViewportSize({ width: SIZES[0][0], height: SIZES[0][1] });
  await page.keyboard.press('d');
  for (const [name, view] of Object.entries(views)) {
    await page.goto(url + view);
    await page.locator('.source[data-phase=live]').waitFor();
    if (name === 'topology') await stage.screenshot(page, 'topology-dark-1440');
    problems.push(...(await accessibilityProblems(page)).map(fault => `${name}, dark theme: ${fault}`));
  }
  await page.keyboard.press('d');
}

/** Checks the dialogs of the views. */
async function lookAtDialogs(page, url, problems) {
  const closed = async name => {
    problems.push(...(await accessibilityProblems(page)).map(fault => `${name}: ${fault}`));
    await page.keyboard.press('Escape');
    await page.locator('dialog[open]').waitFor({ state: 'detached' });
  };
  await page.goto(`${url}/admin/nodes/one`);
  await page.locator('.source[data-phase=live]').waitFor();
  await page.keyboard.press('?');
  await page.locator('dialog[open]').waitFor();
  await closed('keys');
  await page.getByRole('button', { name: 'Roles…' }).click();
  await page.locator('dialog[open]').waitFor();
  await closed('roles');
  await page.goto(`${url}/admin/rooms/${encodeURIComponent(ROOMS[0])}`);
  await page.getByRole('button', { name: 'Close', exact: true }).click();
  await page.locator('dialog[open]').waitFor();
  await closed('close a room');
}

/** Checks the filters of the timeline: event types, text and time. */
async function timeline(page, url) {
  const shown = () => page.locator('.events li').count();
  await page.goto(`${url}/admin/timeline`);
  await page.locator('.events li').first().waitFor();
  const all = await shown();
  await page.getByRole('button', { name: 'Rooms', exact: true }).click();
  const rooms = await shown();
  await page.getByLabel('Room, node or user').fill(ROOMS[0]);
  const one = await shown();
  assert.ok(all > rooms && rooms > one && one > 0, `${all} events, ${rooms} of rooms, ${one} of ${ROOMS[0]}`);
  await page.getByLabel('End of the time span').fill('0');
  assert.ok((await shown()) < one, 'fewer events at the start');
}

test('the admin page controls three nodes and survives a crash of its node', { tag: '@timed' }, async ({ stage }) => {
  const holders = [];
  try {
    await withCluster(NAMES, flags(), async nodes => {
      const viewer = accessToken({ video: { roomJoin: false }, claims: { admin: 'viewer' } });
      await awaitMembers(nodes, viewer);
      for (const [index, room] of ROOMS.entries())
        holders.push(await openWebSocket(nodes[index % 3], accessToken({ room, identity: `person ${index}` })));
      const problems = [];
      const { page, lines } = await stage.open(`${nodes[1].url}/admin/`, { viewport: { width: 1440, height: 900 } });

      await logIn(page, 'ada', 'wrong');
      await page.getByText('wrong user or password').waitFor();
      await stage.screenshot(page, 'login-1440');
      problems.push(...(await accessibilityProblems(page)).map(fault => `login: ${fault}`));
      await logIn(page, 'ada');
      await until('the page shows the rooms as the API lists them', async () => {
        const { rooms } = await getAdmin(nodes[0], 'rooms', viewer);
        const expected = Object.fromEntries(
          NAMES.map(name => [
            name,
            rooms
              .filter(({ host }) => host === name)
              .map(({ name: room }) => room)
              .sort(),
          ]),
        );
        assert.equal(rooms.length, ROOMS.length);
        assert.deepEqual(await shown(page), expected);
        return true;
      });
      // The search finds a participant, and Enter opens the room.
      await page.keyboard.press('/');
      await page.getByRole('combobox').pressSequentially('person 4');
      await page.getByRole('option').first().waitFor();
      await stage.screenshot(page, 'search-1440');
      await page.keyboard.press('Enter');
      await page.getByRole('heading', { name: 'Ärzterunde' }).waitFor();

      await page.getByRole('button', { name: 'Record', exact: true }).click();
      await page.getByText('Record: done').waitFor();
      await look(stage, page, nodes[1].url, problems);
      await lookAtDialogs(page, nodes[1].url, problems);
      await timeline(page, nodes[1].url);
      await page.getByRole('link', { name: 'Scaling' }).click();
      await page.getByText(/\d wanted, 3 running \(4 to 6\)/).waitFor();
      // The node for the recording has no storage: the page shows the reason.
      await page.goto(`${nodes[1].url}/admin/recordings`);
      await page.getByText('this node keeps no recordings: it has no data_dir').waitFor();

      // A drain from the page.
      await page.goto(`${nodes[1].url}/admin/nodes/one`);
      await page.getByRole('button', { name: 'Drain…' }).click();
      await page.getByText(/rooms? →.*fits|No rooms to move/).waitFor();
      await stage.screenshot(page, 'drain-1440');
      problems.push(...(await accessibilityProblems(page)).map(fault => `drain: ${fault}`));
      await page.getByRole('button', { name: 'Drain', exact: true }).click();
      await page.getByText(/^Drained: 0 rooms/).waitFor();
      await page.getByText('ada requested: drain → one').first().waitFor();
      await page.getByRole('link', { name: 'Topology' }).click();
      await until('no room is left on node one', async () => {
        const cells = await shown(page);
        return cells.one.length === 0 && cells.two.length + cells.three.length === ROOMS.length;
      });
      await page.locator('[data-node=one][data-state=drained]').waitFor();
      const { minutes } = await getAdmin(nodes[0], 'nodes/two/load', viewer);
      assert.ok(minutes.length > 0 && minutes.every(({ cpu_millicores }) => cpu_millicores >= 0), 'another node has its load of the last day');
      await stage.screenshot(page, 'drained-1440');
      await page.goto(`${nodes[1].url}/admin/nodes/one`);
      await page.getByRole('button', { name: 'Undrain' }).click();
      await page.getByRole('button', { name: 'Cordon', exact: true }).waitFor();

      // A viewer cannot change anything.
      const other = await stage.open(`${nodes[0].url}/admin/nodes/one`);
      await logIn(other.page, 'vic');
      await other.page.getByText('read-only').waitFor();
      assert.equal(await other.page.getByRole('button', { name: /Drain|Cordon/ }).count(), 0);
      const tried = await other.page.evaluate(
        async () =>
          (await fetch('/admin/api/v1/nodes/one/drain', { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' })).status,
      );
      assert.equal(tried, 403);

      // The node that serves the page crashes.
      await page.goto(`${nodes[1].url}/admin/`);
      await page.locator('.source[data-phase=live]').waitFor();
      await sleep(300); // until the page has its ticket for another node
      const died = Date.now();
      process.kill(nodes[1].pid, 'SIGKILL');
      await until(
        'the page gets data from another node',
        () => page.evaluate(() => document.querySelector('.source[data-phase=live]')?.textContent.match(/one|three/)),
        ALIVE_AGAIN_MS,
        20,
      );
      const again = Date.now() - died;
      await until(
        'the page shows node two as dead',
        () => page.evaluate(() => document.querySelector('[data-node=two]')?.dataset.state === 'dead'),
        ALIVE_AGAIN_MS,
        20,
      );
      await until(
        'all rooms are on the other nodes',
        async () => {
          const cells = await shown(page);
          return cells.two.length === 0 && cells.one.length + cells.three.length === ROOMS.length;
        },
        15_000,
      );
      await stage.screenshot(page, 'killed-1440');
      await page.getByRole('link', { name: 'standup', exact: true }).click();
      await page.getByRole('button', { name: 'Close', exact: true }).click();
      await page.getByRole('button', { name: 'Close room' }).click();
      await page.getByText('Close room: done').waitFor();
      await page.getByText('Nobody is in this room.').waitFor();

      // The dead node is removed from the list.
      await page.getByRole('link', { name: 'Topology' }).click();
      await page.getByRole('link', { name: 'two', exact: true }).click();
      await page.getByText('Offline since').waitFor();
      await stage.screenshot(page, 'dead-1440');
      await page.getByRole('button', { name: 'Forget' }).click();
      await page.getByText('No such node').waitFor();
      await stage.screenshot(page, 'forgotten-1440');
      await page.getByRole('link', { name: 'Topology' }).click();
      await page.locator('[data-node=one]').waitFor();
      assert.equal(await page.locator('[data-node=two]').count(), 0);
      console.log(`the page was live again ${again} ms after the crash of its node`);

      const refused = lines.filter(line => /Content Security Policy|pageerror/.test(line));
      assert.deepEqual([...problems, ...refused], []);
    });
  } finally {
    holders.forEach(holder => holder.terminate());
  }
});
