// Each kind of client against each fault of the node that it has connected to, which also hosts its room. Prints the results that
// docs/failures.md describes. A frozen process stands for the power loss: it answers nothing and resets no connection.
import assert from 'node:assert/strict';
import { sleep, until } from '../../lib/check.mjs';
import { CLIENTS, inBrowser, meets } from '../../lib/clients.mjs';
import { awaitMembers, getAdmin, moveRoom, withCluster } from '../../lib/cluster.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { needFirefox } from '../../lib/needs.mjs';
import { FOR_FIREFOX } from '../../lib/node.mjs';
import { TcpProxy } from '../../lib/proxy.mjs';

const NAMES = ['entry', 'spare', 'one', 'two', 'three'];
const FAULTS = { move: ['one'], restart: ['one', 'SIGTERM'], kill: ['two', 'SIGKILL'], 'power loss': ['three', 'SIGSTOP'] };
const CHECKPOINT_MS = 2_500; // the standby has a checkpoint about a second after the last negotiation
const [STAYS, RETURNS, TIMES_OUT] = ['same session', 'connects again', 'times out'];
const EXPECTED = {
  Go: [RETURNS, RETURNS, RETURNS, RETURNS],
  WHIP: [STAYS, RETURNS, TIMES_OUT, TIMES_OUT],
  WHEP: [STAYS, RETURNS, RETURNS, RETURNS],
  RTMP: [STAYS, RETURNS, RETURNS, TIMES_OUT],
};

const httpPort = node => Number(new URL(node.url).port);

/** Returns what has become of the client's session. */
async function survive(stage, nodes, client, fault) {
  const [name, signal] = FAULTS[fault];
  const [entry, victim] = [nodes[0], nodes[NAMES.indexOf(name)]];
  stage.room += '-x';
  const host = async () => (await getAdmin(entry, 'rooms')).rooms.find(room => room.name === stage.room)?.host;
  const moveTo = to => until(`the room is at ${to}`, async () => (await host()) === to || moveRoom(entry, stage.room, to));
  const ada = await inBrowser(stage, 'ada', { url: entry.ws });
  await moveTo(name);
  const balancer = await TcpProxy.open(httpPort(victim));
  let reachable = victim;
  const guest = await CLIENTS[client](stage, { url: `ws://127.0.0.1:${balancer.port}`, node: () => reachable });
  try {
    // A track that has ended leaves an unused section in the guest's descriptions.
    await ada.page.do(me => me.publishTone(660, 0.1, { source: 'screen_share_audio' }));
    await meets(ada, guest, 'before');
    await ada.page.do(me => me.room.localParticipant.unpublishTrack(me.publication(null, 'screen_share_audio').track).then(() => {}));
    await sleep(CHECKPOINT_MS);
    const sessions = () => ada.page.do(me => [...me.room.remoteParticipants.values()].map(each => each.sid).join());
    const before = await sessions();
    reachable = entry;
    balancer.redirect(httpPort(entry));
    if (signal) process.kill(victim.pid, signal);
    else await moveTo('spare');
    await until('the room has another host', async () => ![name, undefined].includes(await host()));
    if (signal && signal !== 'SIGSTOP') await victim.exited;
    // The former host forwards media for up to 10 s to clients that have to resume.
    await sleep(signal ? (guest.delayMs ?? 0) : 11_000);
    const hasTimedOut = signal === 'SIGSTOP' && guest.timeOut?.();
    await meets(ada, guest, `after the ${fault}`);
    if (stage.mode.includes('mobile_handover') && !signal) assert.equal(guest.phone.resumes, 0);
    if (hasTimedOut || guest.states?.includes('failed')) return TIMES_OUT;
    return before === (await sessions()) ? STAYS : RETURNS;
  } catch (error) {
    error.message = `${fault}: ${error.message}`;
    throw error;
  } finally {
    await Promise.allSettled([guest.close(), ada.close()]);
    balancer.close();
  }
}

forEachMode([...Object.keys(CLIENTS), 'Android, mobile_handover', 'Swift, kill'], mode => {
  const tag = mode === 'Swift, kill' ? '@gate' : [];

  test('every client has sound, pictures and messages after a fault', { tag }, async ({ stage }) => {
    const [client, option] = stage.mode.split(', ');
    if (client === 'Firefox') needFirefox();
    const flags = name => [
      ...['--capacity', '16000m,1000Mbps', '--set', 'cluster.drain_notice=0s'],
      ...(option === 'mobile_handover' ? ['--set', 'cluster.mobile_handover=true'] : []),
      ...(name === 'entry' ? [] : ['--roles', 'room']),
      ...(client === 'Firefox' ? FOR_FIREFOX : []),
    ];
    await withCluster(NAMES, flags, async nodes => {
      try {
        await awaitMembers(nodes);
        const cells = [];
        for (const fault of option in FAULTS ? [option] : Object.keys(FAULTS)) cells.push(await survive(stage, nodes, client, fault));
        console.log(`| ${stage.mode} | ${cells.join(' | ')} |`);
        assert.deepEqual(cells, EXPECTED[client] ?? cells.map(() => STAYS));
      } finally {
        for (const node of nodes.filter(each => !each.exit)) process.kill(node.pid, 'SIGKILL');
      }
    });
  });
});
