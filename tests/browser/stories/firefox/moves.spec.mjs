// Firefox keeps its session while its room moves, also several times in a row, and when its host drains, is killed or freezes. It
// meets Chromium; both publish audio and video, and chat all the time. Firefox is behind its own simulated NAT, which the new host's
// ICE checks cannot pass. The last mode has no NAT, and the SCTP stack of older versions.
import assert from 'node:assert/strict';
import { sleep, until } from '../../lib/check.mjs';
import { awaitMembers, getAdmin, moveRoom, withCluster } from '../../lib/cluster.mjs';
import { Firefox } from '../../lib/firefox.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { needFirefox } from '../../lib/needs.mjs';
import { FOR_FIREFOX } from '../../lib/node.mjs';
import { PageServer } from '../../lib/page_server.mjs';
import { TcpProxy } from '../../lib/proxy.mjs';

// The WebSockets end at the first node, which fails last. Each host that fails leaves a standby and a witness.
const NAMES = ['entry', 'one', 'two', 'three', 'four'];
const NAT = {
  'media.peerconnection.nat_simulator.mapping_type': 'ENDPOINT_INDEPENDENT',
  'media.peerconnection.nat_simulator.filtering_type': 'PORT_DEPENDENT',
};
const PREFERENCES = { v0: NAT, v1: NAT, 'v1, usrsctp, no NAT': { 'media.peerconnection.sctp.use_dcsctp': false } };
const CHECKPOINT_MS = 2_500; // the standby has a checkpoint about a second after the last negotiation
const LOST_SESSION = ['reconnecting', 'disconnected', 'participantDisconnected', 'trackUnpublished', 'trackUnsubscribed', 'localTrackUnpublished'];

/** Publishes a microphone and a small camera, and sends numbered messages. */
const takePart = async me => {
  await me.room.localParticipant.setMicrophoneEnabled(true, { echoCancellation: false, noiseSuppression: false }, { dtx: false });
  await me.publishCamera({ width: 160, height: 120, frameRate: 15, simulcast: false });
  me.sent = 0;
  me.chat = () => setInterval(() => me.room.localParticipant.publishData(new TextEncoder().encode(String(++me.sent)), { reliable: true }), 100);
};

/** Records the longest time without a new frame of audio and of video. */
const watchGaps = me => {
  const receivers = [...me.room.remoteParticipants.values()].flatMap(other => me.publications(other.identity)).map(each => each.track.receiver);
  const last = {};
  me.gaps = { audio: 0, video: 0 };
  setInterval(() => {
    for (const receiver of receivers) {
      const [kind, now] = [receiver.track.kind, performance.now()];
      const frame = receiver.getSynchronizationSources()[0]?.rtpTimestamp;
      if (frame === undefined || frame === last[kind]?.frame) continue;
      me.gaps[kind] = Math.max(me.gaps[kind], Math.round(now - (last[kind]?.at ?? now)));
      last[kind] = { frame, at: now };
    }
  }, 20);
};

/** Sids of the participants and their tracks, as a client sees them. */
const sids = me =>
  [me.room.localParticipant, ...me.room.remoteParticipants.values()].flatMap(each => [each.sid, ...each.trackPublications.keys()]).sort();

/** Whether Firefox is connected, and all its connections use one of these ports. */
const isAt = async (me, ports) => {
  const open = window.peerConnections.filter(connection => connection.connectionState !== 'closed');
  const used = await Promise.all(
    open.map(async connection => {
      const report = await connection.getStats();
      return report.get([...report.values()].find(stat => stat.type === 'candidate-pair' && stat.selected)?.remoteCandidateId)?.port;
    }),
  );
  return me.room.state === 'connected' && used.every(port => ports.includes(port));
};

/** Waits for a message that is sent from now on; returns how many of those since `since` are lost. */
async function lostMessages(from, to, since) {
  const sent = (await from.do(me => me.sent)) + 1;
  await to.until(`message ${sent} of ${from.label}`, (me, wanted) => Number(me.received.at(-1)?.text) >= wanted, sent);
  const numbers = await to.do(me => me.received.map(each => Number(each.text)));
  const ordered = [...new Set(numbers)].sort((a, b) => a - b);
  assert.deepEqual(numbers, ordered, `${to.label} receives messages once and in order`);
  return sent - since - numbers.filter(number => number > since && number <= sent).length;
}

const httpPort = node => Number(new URL(node.url).port);

async function meet(stage, nodes, balancer, browser) {
  let [entry] = nodes;
  const node = name => nodes[NAMES.indexOf(name)];
  // A host that wakes up is listed too, until it learns of its successor.
  const host = async () => (await getAdmin(entry, 'rooms')).rooms.sort((a, b) => b.epoch - a.epoch).find(({ name }) => name === stage.room)?.host;
  const other = async () => {
    const now = await host();
    return NAMES.slice(1).find(name => name !== now && !node(name).exit);
  };
  // On a busy machine a move may be cancelled, which leaves the room unchanged.
  const moveTo = to => until(`the room moves to ${to}`, () => moveRoom(entry, stage.room, to).then(() => true));
  const move = async () => moveTo(await other());
  await awaitMembers(nodes);
  const url = `ws://127.0.0.1:${balancer.port}`;
  const both = [await stage.join('fay', { url, browser }), await stage.join('ada', { url })];
  const [fay, ada] = both;
  const each = fn => Promise.all(both.map(participant => participant.do(fn)));
  const flows = () => Promise.all([fay.decodes('ada'), fay.hears('ada'), ada.decodes('fay'), ada.hears('fay')]);
  await each(takePart);
  await flows();
  await each(watchGaps);
  await each(me => me.chat());
  const before = await fay.do(sids);
  assert.equal(before.length, 6);

  /** Runs `act`, and checks that the meeting continues at the next host. Returns the numbers of lost messages. */
  const survives = async (what, act) => {
    const since = await each(me => {
      me.gaps = { audio: 0, video: 0 };
      return me.sent;
    });
    await act();
    const ports = node(await host()).ports.udp.map(address => Number(address.split(':').at(-1)));
    await fay.until(`${what}: media go to ${ports}`, isAt, ports);
    assert.deepEqual(await each(sids), [before, before], `${what}: participants and tracks keep their sids`);
    await flows();
    const lost = { fromFirefox: await lostMessages(fay, ada, since[0]), toFirefox: await lostMessages(ada, fay, since[1]) };
    for (const participant of both) {
      const seen = await participant.do((me, names) => names.filter(name => me.count(name)), LOST_SESSION);
      assert.deepEqual(seen, [], `${what}: events of ${participant.label}`);
    }
    const [toFirefox, fromFirefox] = await each(me => me.gaps);
    console.log(`${what}: longest gaps in ms ${JSON.stringify({ toFirefox, fromFirefox })}, lost messages ${JSON.stringify(lost)}`);
    return lost;
  };
  const losesNothing = async (what, act) => assert.deepEqual(await survives(what, act), { fromFirefox: 0, toFirefox: 0 }, what);
  /** Sends a signal to the host, and waits for the next host. */
  const signalHost = async signal => {
    const former = await host();
    if (node(former) === entry) {
      entry = node(await other());
      balancer.redirect(httpPort(entry));
    }
    process.kill(node(former).pid, signal);
    await until('the room has another host', async () => ![former, undefined].includes(await host()));
  };
  /** Returns the host, once that is not the node with the WebSockets. */
  const remoteHost = async () => {
    if ((await host()) === 'entry') await losesNothing('move', move);
    return node(await host());
  };
  const fails = async (what, signal) => {
    await sleep(CHECKPOINT_MS);
    await survives(what, () => signalHost(signal));
  };

  await losesNothing('no move', () => sleep(1_000));
  await losesNothing('move', move);
  // A message that is sent between two SCTP restarts may be lost.
  await survives('two moves at once', async () => {
    await move();
    await move();
  });
  await losesNothing('move during the resume of another', async () => {
    const resumes = await fay.do(me => me.count('signalReconnecting'));
    await move();
    await fay.until('it resumes', (me, earlier) => me.count('signalReconnecting') > earlier, resumes);
    await move();
  });
  const drained = await remoteHost();
  await losesNothing('drain', () => signalHost('SIGTERM'));
  assert.equal((await drained.exited).code, 0);
  await remoteHost();
  await fails('killed host', 'SIGKILL');
  const frozen = await remoteHost();
  await fails('frozen host', 'SIGSTOP');
  await survives('the frozen host wakes up', async () => {
    process.kill(frozen.pid, 'SIGCONT');
    await awaitMembers(nodes.filter(each => !each.exit));
  });
  if ((await host()) !== 'entry') await losesNothing('move', () => moveTo('entry'));
  await fails('killed host with the WebSockets', 'SIGKILL');

  // Both still negotiate new tracks.
  await each(me =>
    me.room.localParticipant.publishTrack(me.publication(null, 'camera').track.mediaStreamTrack.clone(), { source: 'screen_share' }).then(() => {}),
  );
  await Promise.all([fay.decodes('ada', 'screen_share', 3), ada.decodes('fay', 'screen_share', 3)]);
}

forEachMode(Object.keys(PREFERENCES), () => {
  test('Firefox keeps its session over moves, a drain, a killed host and a frozen host', async ({ stage }) => {
    needFirefox();
    const closing = [];
    try {
      const pages = await PageServer.open();
      closing.unshift(() => pages.close());
      await withCluster(NAMES, FOR_FIREFOX, async nodes => {
        const firefox = await Firefox.open(PREFERENCES[stage.mode]);
        const balancer = await TcpProxy.open(httpPort(nodes[0]));
        closing.unshift(() => balancer.close());
        try {
          await meet(stage, nodes, balancer, firefox.forParticipants(pages.url));
        } finally {
          await firefox.close();
          // Stopping nodes would move the room from one to the next.
          for (const node of nodes.filter(each => !each.exit)) process.kill(node.pid, 'SIGKILL');
        }
      });
    } finally {
      for (const close of closing) await close();
    }
  });
});
