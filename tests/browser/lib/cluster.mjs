// Clusters of real nodes on loopback, WebSockets that keep a room open, and requests to the admin API.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from '@playwright/test';
import WebSocket from 'ws';
import { until } from './check.mjs';
import { BINARY, Node } from './node.mjs';

/**
 * Starts nodes with these names and the first one as seed. `args` are flags, or a function from names to flags. All
 * nodes end after `run`.
 */
export async function withCluster(names, args, run) {
  if (process.env.STARLING_E2E_URL) test.skip(true, 'needs nodes of its own');
  const directory = mkdtempSync(path.join(tmpdir(), 'starling-cluster-'));
  const nodes = [];
  try {
    const key = path.join(directory, 'cluster.key');
    writeFileSync(key, execFileSync(BINARY, ['cluster-key']), { mode: 0o600 });
    for (const name of names) {
      const seeds = nodes.length ? ['--seed', nodes[0].ports.cluster[0]] : [];
      const own = typeof args === 'function' ? args(name) : args;
      nodes.push(await Node.start(['--node-id', name, '--cluster-port', '0', '--cluster-key-file', key, ...seeds, ...own]));
    }
    return await run(nodes);
  } finally {
    await Promise.allSettled(nodes.map(node => node.stop()));
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Waits until every node lists all nodes as serving. */
export function awaitMembers(nodes, token) {
  return until(`${nodes.length} members everywhere`, async () => {
    const views = await Promise.all(nodes.map(node => getAdmin(node, 'cluster', token)));
    return views.every(({ members }) => members.filter(member => member.state === 'serving' && member.ready).length === nodes.length);
  });
}

/** `GET` request to the admin API. */
export async function getAdmin(node, part, token) {
  const headers = token ? { authorization: `Bearer ${token}` } : {};
  const response = await fetch(`${node.url}/admin/api/v1/${part}`, { headers });
  assert.equal(response.status, 200, `${part} answered ${response.status}`);
  return response.json();
}

/** Sum of all series of a metric on one node. */
export async function metric(node, name) {
  const text = await (await fetch(`${node.url}/metrics`)).text();
  const series = text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'gm'));
  return [...series].reduce((sum, [, value]) => sum + Number(value), 0);
}

/** Joins with a WebSocket alone, which drops all responses. Requests may be in LiveKit's JSON format. */
export async function openWebSocket(node, token) {
  const socket = new WebSocket(`${node.ws}/rtc?protocol=17&access_token=${token}`, { perMessageDeflate: false });
  await once(socket, 'open');
  return socket.on('error', () => {});
}

/** Migrates a room between the nodes `one` and `two`; returns the new host. */
export async function migrateRoom(nodes, room) {
  const { host } = (await getAdmin(nodes[0], 'rooms')).rooms.find(({ name }) => name === room);
  const [to, target] = host === 'one' ? ['two', nodes[1]] : ['one', nodes[0]];
  await moveRoom(nodes[0], room, to);
  return target;
}

/** Asks `node` to migrate a room to the node with the id `to`. */
export async function moveRoom(node, room, to) {
  const moved = await fetch(`${node.url}/admin/api/v1/rooms/${room}/move`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ to }),
  });
  assert.equal(moved.status, 200, await moved.text());
}

/** Waits until all media of these participants go to a port of a node: `udp` or `tcp`. */
export async function awaitMediaAt(participants, node, protocol, ms) {
  const port = Number(node.ports[protocol][0].split(':').at(-1));
  const follows = async (me, wanted) => (await me.stats()).paths.every(path => path.port === wanted);
  await Promise.all(
    participants.map(participant =>
      participant.until(`its media go to port ${port}`, follows, port, ms).catch(async error => {
        const pairs = await participant.do(me => me.pairs()).catch(({ message }) => [message]);
        error.message += `\n  pairs:\n    ${pairs.join('\n    ')}`;
        throw error;
      }),
    ),
  );
}

/** Two participants at the two nodes of a cluster; returns once the second receives the first one's media. */
export async function joinAcrossNodes(stage, nodes, options) {
  await awaitMembers(nodes);
  const participants = await Promise.all(['ada', 'bob'].map((name, index) => stage.join(name, { url: nodes[index].ws, ...options })));
  await participants[0].do(async me => {
    await me.publishTone(440, 0.3);
    await me.publishCamera();
  });
  await participants[1].decodes('ada', 'camera', 20);
  await Promise.all(participants.map(participant => participant.forget()));
  return participants;
}
