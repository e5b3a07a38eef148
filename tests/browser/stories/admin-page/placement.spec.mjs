// The admin page's topology on three nodes: zones, titles, the load of the last hour, a rebalance, and the reasons of moves.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { callApi, INTEGRATIONS } from '../../lib/applications.mjs';
import { until } from '../../lib/check.mjs';
import { awaitMembers, getAdmin, moveRoom, openWebSocket, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, lookAt, WITH_LOGIN } from '../../lib/meeting.mjs';
import { BINARY } from '../../lib/node.mjs';

const NAMES = ['one', 'two', 'three'];
const ZONES = { one: 'rack-a', two: 'rack-b' };
const ROOMS = ['class-1', 'class-2'];
const TITLES = ['Maths <img src=x> 7B', 'Art & <b>design</b>'];
/** A call takes about a fifth of this capacity. Only the operator moves rooms. */
const FLAGS = [...WITH_LOGIN, ...INTEGRATIONS, '--capacity', '64000m,20Mbps', '--set', 'cluster.rebalance_percent=0'];

const flagsOf = name => (ZONES[name] ? [...FLAGS, '--set', `zone=${ZONES[name]}`] : FLAGS);
const box = (page, name) => page.locator(`[data-node=${name}]`);
const move = (page, text) => page.locator('.moves li').filter({ hasText: text });

async function post(node, path, body, cookie = '') {
  const headers = { 'content-type': 'application/json', origin: node.url, cookie };
  const response = await fetch(`${node.url}${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
  if (!response.ok) assert.fail(`${path}: ${await response.text()}`);
  return response;
}

async function storeMeetings(node) {
  const login = await post(node, '/meet/session', { user: 'ada', password: 'correct horse' });
  const [cookie] = login.headers.get('set-cookie').split(';');
  for (const [index, room] of ROOMS.entries()) await post(node, '/meet/links', { room, role: 'guest', title: TITLES[index] }, cookie);
}

/** Runs `use` while each room has a video call of two synthetic people. */
async function withCalls(node, use) {
  const flags = ['--dev', '--url', node.ws, '--preset', 'call', '--rooms', '2', '--room-prefix', 'class', '--duration', '5m', '--threads', '1'];
  const generator = spawn(BINARY, ['load-test', ...flags], { stdio: 'ignore' });
  try {
    await until('both calls run', async () => {
      const { rooms } = await getAdmin(node, 'rooms');
      return rooms.filter(({ participants }) => participants.length === 2).length === ROOMS.length;
    });
    await use();
  } finally {
    generator.kill('SIGKILL');
  }
}

async function checkZones(page, node) {
  const { members } = await getAdmin(node, 'cluster');
  assert.deepEqual(Object.fromEntries(members.map(({ node_id, zone }) => [node_id, zone])), { ...ZONES, three: null });
  assert.deepEqual(await page.locator('.zone').allInnerTexts(), ['zone rack-a', 'zone rack-b']);
}

async function checkTitles(page) {
  for (const [index, title] of TITLES.entries()) {
    const cell = box(page, 'one').getByRole('link', { name: title, exact: true });
    assert.equal(await cell.getAttribute('title'), `${title} (${ROOMS[index]}): 2 participants`);
  }
  assert.equal(await page.locator('.cell *').count(), 0, 'titles are text');

  await page.keyboard.press('/');
  await page.getByRole('combobox').fill('maths');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: TITLES[0] }).waitFor();
  await page.locator('.facts').getByText(ROOMS[0]).waitFor();
  await page.getByRole('link', { name: 'Topology' }).click();
}

async function checkApplicationTitle(stage, page, node) {
  const created = await callApi(node, 'create', { meetingID: 'physics', name: 'Physics 9C' });
  const [, id] = /<internalMeetingID>(.+?)</.exec(created);
  const socket = await openWebSocket(node, stage.token('cem', { room: `bbb-${id}` }));
  await page.getByRole('link', { name: 'Physics 9C', exact: true }).waitFor();
  socket.terminate();
}

async function peakOf(page, name) {
  const caption = await box(page, name).getByText(/^peak/).innerText();
  return Number(/\d+/.exec(caption)[0]);
}

/** Returns the title of the meeting that has moved. */
async function rebalance(stage, page) {
  await page.getByText(/^Loads are uneven: \d+ % on one, \d+ % on t\w+\. A rebalance waits: automatic rebalancing is off/).waitFor();
  await clickButton(page, 'Rebalance…');
  await page.getByText('1 room with 2 participants would move').waitFor();
  assert.deepEqual(await lookAt(stage, page, 'admin-rebalance'), []);

  await clickButton(page, 'Rebalance');
  await page.getByText('1 room moved').waitFor();

  // The node plans again, and equal rooms or equally idle targets may swap.
  const title = await page.locator('.planned-moves b').innerText();
  const [, target] = /one → (\w+)/.exec(await page.locator('.planned-moves li').innerText());
  await clickButton(page, 'Close');
  await box(page, target).getByRole('link', { name: title, exact: true }).waitFor();
  await move(page, `${title} moved from one to ${target}`).getByText('an operator rebalanced the cluster', { exact: true }).waitFor();
  return title;
}

/** Makes node one the only node that accepts rooms, or lets the others accept them again. */
async function cordonOthers(nodes, isCordoned) {
  for (const name of ['two', 'three']) await post(nodes[0], `/admin/api/v1/nodes/${name}/${isCordoned ? 'cordon' : 'uncordon'}`, {});
  await until('every node has the change', async () => {
    const views = await Promise.all(nodes.map(node => getAdmin(node, 'cluster')));
    return views.every(({ members }) => members.filter(({ cordoned }) => cordoned).length === (isCordoned ? 2 : 0));
  });
}

async function checkTopology(stage, nodes) {
  const [one, two, three] = nodes;
  const { page, lines } = await stage.open(`${two.url}/admin/`, { viewport: { width: 1440, height: 900 } });
  await page.locator('.source[data-phase=live]').waitFor();
  await checkZones(page, two);
  await checkTitles(page);
  await until('the chart of node one has the calls', async () => (await peakOf(page, 'one')) >= 25);
  assert.ok((await peakOf(page, 'two')) < 10);

  const moved = await rebalance(stage, page);
  const other = TITLES.find(title => title !== moved);
  await moveRoom(one, ROOMS[TITLES.indexOf(other)], 'three');
  await move(page, `${other} moved from one to three`).getByText('as ordered', { exact: true }).waitFor();

  // A page that opens later gets the peak from the node, which is idle by now.
  await until(
    'node one is idle',
    async () => (await getAdmin(two, 'cluster')).members.find(({ node_id }) => node_id === 'one').load.egress_kbps < 100,
  );
  await page.reload();
  await until('the chart of node one has the earlier peak', async () => (await peakOf(page, 'one')) >= 25);

  process.kill(three.pid, 'SIGKILL');
  await move(page, `${other} continues on`).getByText('because three is gone').waitFor();
  await checkApplicationTitle(stage, page, two);
  assert.deepEqual(await lookAt(stage, page, 'admin-placement'), []);
  assert.deepEqual(
    lines.filter(line => /Content Security Policy|pageerror/.test(line)),
    [],
  );
}

async function run(stage, nodes) {
  await awaitMembers(nodes);
  await storeMeetings(nodes[0]);
  await cordonOthers(nodes, true);
  await withCalls(nodes[0], async () => {
    await cordonOthers(nodes, false);
    await checkTopology(stage, nodes);
  });
}

test('the admin page shows loads, moves, titles and zones, and rebalances', { tag: '@timed' }, ({ stage }) =>
  withCluster(NAMES, flagsOf, nodes => run(stage, nodes)),
);
