// The admin page says what an outage did: a killed, a frozen and a drained host of a meeting, and a host that dies with its standby.
import assert from 'node:assert/strict';
import { sleep, until } from '../../lib/check.mjs';
import { awaitMediaAt, awaitMembers, getAdmin, openWebSocket, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { lookAt } from '../../lib/meeting.mjs';
import { accessToken } from '../../lib/token.mjs';

const NAMES = ['one', 'two', 'three', 'four', 'five'];
const FLAGS = ['--set', 'room.empty_timeout=600', '--set', 'cluster.rebalance_percent=0'];
/** Time in which a standby gets the checkpoints of connected clients. */
const CHECKPOINT_MS = 3_000;
const INTERRUPTION = 'The longest interruption ended [\\d.]+ m?s after';

const named = (nodes, name) => nodes[NAMES.indexOf(name)];
const except = (...names) => NAMES.filter(name => !names.includes(name));
const texts = async (page, selector) => (await page.locator(selector).allInnerTexts()).map(text => text.replace(/\s+/g, ' ').trim());

/** Waits for a room's standby, and until no former host lists the room. */
function roomAt(node, room) {
  return until(`${room} has one host and a standby`, async () => {
    const found = (await getAdmin(node, 'rooms')).rooms.filter(({ name }) => name === room);
    return found.length === 1 && found[0].standby && found[0];
  });
}

async function callRoomService(node, method, request) {
  const token = accessToken({ room: '', identity: 'application', video: { roomCreate: true } });
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const response = await fetch(`${node.url}/twirp/livekit.RoomService/${method}`, { method: 'POST', headers, body: JSON.stringify(request) });
  assert.equal(response.status, 200, await response.text());
}

async function order(node, name, action) {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${node.url}/admin/api/v1/nodes/${name}/${action}`, { method: 'POST', headers, body: '{}' });
  assert.ok(response.ok, await response.text());
}

async function openAdmin(stage, node, path) {
  const { page } = await stage.open(`${node.url}/admin/${path}`, { viewport: { width: 1440, height: 900 } });
  await page.locator('.source[data-phase=live]').waitFor();
  return page;
}

/** Waits until the node's page lists exactly these rooms. */
function awaitFates(page, ...patterns) {
  return until(`the page lists ${patterns.join(' and ')}`, async () => {
    const fates = await texts(page, '.fates li');
    if (fates.length === patterns.length && patterns.every(pattern => fates.some(fate => new RegExp(`^${pattern}$`).test(fate)))) return true;
    throw new Error(JSON.stringify(fates));
  });
}

/** Two participants with sound, whose WebSockets end at `node`. */
async function meet(stage, node, room) {
  const join = identity => stage.join(identity, { url: node.ws, token: stage.token(identity, { room }) });
  const participants = await Promise.all(['ada', 'bob'].map(join));
  await Promise.all(participants.map(participant => participant.do(me => me.publishTone(440, 0.3))));
  return participants;
}

/** The page is open at the host, and continues at another node. Pages that open later, at any node, show the same. */
async function kill(stage, nodes, { room, host, participants, signal }) {
  const page = await openAdmin(stage, named(nodes, host), `nodes/${host}`);
  for (const identity of ['cem', 'dan']) await openWebSocket(named(nodes, host), stage.token(identity, { room }));
  await sleep(CHECKPOINT_MS);
  const { standby } = await roomAt(signal, room);
  process.kill(named(nodes, host).pid, 'SIGKILL');

  await awaitFates(page, `${room} Placed on ${standby} Waiting for the participants to come back…`);
  await awaitMediaAt(participants, named(nodes, standby), 'udp');
  const cem = await stage.join('cem', { url: signal.ws, token: stage.token('cem', { room }) });
  const effect = `2 kept their connections, 1 joined again, 1 did not come back within 30 s. ${INTERRUPTION} the failure was detected.`;
  await awaitFates(page, `${room} Taken over by ${standby} ${effect}`);
  await cem.do(me => me.room.disconnect());

  const [report] = await texts(page, '.outage');
  assert.match(report, /It last reported 1 room and 4 participants/);
  assert.match(report, new RegExp(`starling node forget ${host}.*have to join again`));
  assert.equal(await page.getByText('No rooms').count(), 0);
  assert.deepEqual(await lookAt(stage, page, 'admin-killed'), []);

  await page.getByRole('link', { name: 'Topology' }).click();
  await page.getByRole('link', { name: `1 room went to ${standby} · 1 participant not back` }).waitFor();
  assert.deepEqual(await lookAt(stage, page, 'admin-killed-topology'), []);
  await page.getByRole('link', { name: 'Timeline' }).click();
  await page.getByRole('heading', { name: 'Timeline' }).waitFor();
  const events = await texts(page, '.events li a');
  assert.deepEqual(events, [...new Set(events)], 'each event stands once');
  assert.deepEqual(
    events.filter(event => event.startsWith(room)),
    [`${room} continues on ${standby}, because ${host} is gone`, `${room} placed on ${host}`],
  );
  assert.deepEqual(await lookAt(stage, page, 'admin-killed-timeline'), []);

  for (const name of except(host)) {
    await page.goto(`${named(nodes, name).url}/admin/nodes/${host}`);
    await awaitFates(page, `${room} Taken over by ${standby} ${effect}`);
  }
  await page.close();
}

/** The report stays after the node has come back. */
async function freeze(stage, nodes, { room, signal }) {
  const { host, standby } = await roomAt(signal, room);
  const page = await openAdmin(stage, signal, `nodes/${host}`);
  await sleep(CHECKPOINT_MS);
  const fate = `${room} Taken over by ${standby} 2 kept their connections. ${INTERRUPTION} the failure was detected.`;
  process.kill(named(nodes, host).pid, 'SIGSTOP');
  try {
    await awaitFates(page, fate);
    await page.getByText('it is frozen or cut off').waitFor();
  } finally {
    process.kill(named(nodes, host).pid, 'SIGCONT');
  }

  await page.getByRole('heading', { name: 'Last outage' }).waitFor();
  await awaitFates(page, fate);
  assert.doesNotMatch((await texts(page, '.outage'))[0], /forget/);
  assert.deepEqual(await lookAt(stage, page, 'admin-frozen'), []);
  await page.close();
}

async function drainAndStop(stage, nodes, { room, signal }) {
  const { host } = await roomAt(signal, room);
  const page = await openAdmin(stage, signal, `nodes/${host}`);
  await order(signal, host, 'drain');
  await page.getByText('so you can delete the machine').waitFor();
  const fate = `${room} Moved to ${(await roomAt(signal, room)).host} 2 kept their connections.`;
  await awaitFates(page, fate);
  assert.deepEqual(await lookAt(stage, page, 'admin-drained'), []);

  await named(nodes, host).stop(60_000);
  await page.reload();
  await awaitFates(page, fate);
  await page.getByText('left the cluster on purpose').waitFor();
  await page.getByText('keep the data directory').waitFor();
  assert.deepEqual(await lookAt(stage, page, 'admin-stopped'), []);
  await page.close();
}

async function loseHosts(stage, nodes) {
  await awaitMembers(nodes);
  const room = 'standup';
  await callRoomService(nodes[0], 'CreateRoom', { name: room });
  const { host, standby } = await roomAt(nodes[0], room);

  // The signal node never becomes a host, because a cordoned node is no standby.
  const [signalName] = except(host, standby);
  const signal = named(nodes, signalName);
  await order(signal, signalName, 'cordon');

  const meeting = { room, host, signal, participants: await meet(stage, signal, room) };
  await kill(stage, nodes, meeting);
  await freeze(stage, nodes, meeting);
  await drainAndStop(stage, nodes, meeting);
  await Promise.all(meeting.participants.map(participant => participant.do(me => me.room.disconnect())));
}

/** Creates rooms until two have the same host and standby, and another directory node. Deletes the others. */
async function roomsWithSameNodes(node) {
  const created = [];
  for (;;) {
    const name = `class ${created.length + 1}`;
    await callRoomService(node, 'CreateRoom', { name });
    const { events } = await getAdmin(node, `events?kind=placed&room=${encodeURIComponent(name)}`);
    const { host, standby } = await roomAt(node, name);

    const room = { name, host, standby, isUsable: ![host, standby].includes(events[0].node) };
    const twin = created.find(other => room.isUsable && other.isUsable && other.host === host && other.standby === standby);
    if (twin) {
      for (const other of created.filter(each => each !== twin)) await callRoomService(node, 'DeleteRoom', { room: other.name });
      return [twin, room];
    }
    created.push(room);
  }
}

/** Without a replica, clients that reach another node rebuild their room. The other room is lost. */
async function loseReplicas(stage, nodes) {
  await awaitMembers(nodes);
  const [rebuilt, lost] = await roomsWithSameNodes(nodes[0]);
  const { host, standby } = lost;
  const signal = named(nodes, except(host, standby)[0]);
  await meet(stage, signal, rebuilt.name);
  await openWebSocket(named(nodes, host), stage.token('cem', { room: lost.name }));
  await sleep(CHECKPOINT_MS);
  for (const name of [standby, host]) process.kill(named(nodes, name).pid, 'SIGKILL');

  const page = await openAdmin(stage, signal, `nodes/${host}`);
  await awaitFates(
    page,
    `${rebuilt.name} Rebuilt on \\w+ from its clients, without a replica 2 resumed. ${INTERRUPTION} the room started there.`,
    `${lost.name} Lost: no node reported a replica 1 participant had not come back by [\\d:]+.`,
  );
  assert.deepEqual(await lookAt(stage, page, 'admin-lost'), []);
}

test('the admin page says where the rooms of a lost node went, and what people noticed', { tag: '@timed' }, async ({ stage }) => {
  await withCluster(NAMES, FLAGS, nodes => loseHosts(stage, nodes));
  await withCluster(NAMES, FLAGS, nodes => loseReplicas(stage, nodes));
});
