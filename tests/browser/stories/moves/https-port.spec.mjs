// Clients that reach only the HTTPS port, over ICE-TCP or TURN, meet there, and migrate with their room.
import assert from 'node:assert/strict';
import { Browser } from '../../lib/browser.mjs';
import { awaitMediaAt, awaitMembers, migrateRoom, withCluster } from '../../lib/cluster.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';
import { Certificate } from '../../lib/tls.mjs';

const CONNECTED_MS = 3_000;
const AWAY = ['signalReconnecting', 'reconnecting', 'reconnected', 'disconnected', 'trackUnsubscribed'];
const portOf = address => Number(address.split(':').at(-1));

/** Clients also open relays if they do not need them. */
async function assertNoRelay(participants) {
  for (const participant of participants) {
    const { paths } = await participant.do(me => me.stats());
    assert.ok(paths.length && paths.every(path => path.localType !== 'relay'), JSON.stringify(paths));
  }
}

/** Two participants with this candidate policy meet and migrate. `path` is the port of a node to which their media then go. */
async function meetAndMove(stage, browser, nodes, policy, path) {
  const join = (name, index) => stage.join(name, { url: `wss://localhost:${portOf(nodes[index].ports.https[0])}`, browser, policy });
  const participants = await Promise.all(['ada', 'bob'].map(join));
  const [ada, bob] = participants;
  await ada.do(me => me.publishTone(440, 0.3));
  await bob.hears('ada', CONNECTED_MS);
  await Promise.all(participants.map(participant => participant.forget()));
  if (!policy.relay) await assertNoRelay(participants);
  await awaitMediaAt(participants, await migrateRoom(nodes, stage.room), path);
  await bob.hears('ada');
  for (const participant of participants) {
    const seen = await participant.do((me, names) => names.filter(name => me.count(name)), AWAY);
    assert.deepEqual(seen, [], `${participant.label} got no event`);
  }
  return participants;
}

forEachMode(CONNECTION_MODES, () => {
  test('clients that reach only the HTTPS port migrate with their room', { tag: '@timed' }, async ({ stage }) => {
    const certificate = new Certificate();
    const browser = await Browser.open([certificate.flag]);
    const settings = { cert_file: certificate.file, key_file: certificate.keyFile, port: 0, redirect_port: 0 };
    const flags = Object.entries(settings).flatMap(([name, value]) => ['--set', `tls.${name}=${value}`]);
    try {
      await withCluster(['one', 'two'], flags, async nodes => {
        await awaitMembers(nodes);
        const tcpPorts = nodes.map(node => portOf(node.ports.https[0]));
        const overTcp = await meetAndMove(stage, browser, nodes, { only: 'tcp', tcpPorts }, 'https');
        await Promise.all(overTcp.map(participant => participant.close()));
        for (const relay of ['tcp', 'udp']) {
          const overTurn = await meetAndMove(stage, browser, nodes, { relay }, 'udp');
          await Promise.all(overTurn.map(participant => participant.close()));
        }
        await meetAndMove(stage, browser, nodes, { only: 'udp' }, 'udp');
      });
    } finally {
      await browser.close();
      certificate.remove();
    }
  });
});
