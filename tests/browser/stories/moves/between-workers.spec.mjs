// A room migrates to another media worker, and so to another socket, and to a third: no packet is lost, and clients
// only notice a new path.
import assert from 'node:assert/strict';
import { sleep } from '../../lib/check.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';
import { reservePorts } from '../../lib/ports.mjs';

const FIRST_PORT = reservePorts(3); // one UDP port for each of three workers
const MOVES = [1, 2]; // target workers in turn; the room starts at worker 0
const SETTLED_MS = 3_000; // the old worker forwards datagrams for 2 s
// Freezes of a busy browser are allowed. Losses of a migration show as lost packets or key-frame requests.
const FROZEN_S = 1;
const FRAMES_PER_SECOND = 5; // of 20

/** Records unwanted events in the page, and the longest pause between two frames of its video. */
const watch = me => {
  me.seen = [];
  for (const connection of window.peerConnections) {
    for (const name of ['connectionstatechange', 'iceconnectionstatechange', 'signalingstatechange', 'negotiationneeded']) {
      connection.addEventListener(name, () => me.seen.push(name));
    }
  }
  me.longestStall = 0;
  let ticked = performance.now();
  setInterval(() => {
    me.longestStall = Math.max(me.longestStall, performance.now() - ticked);
    ticked = performance.now();
  }, 10);
  me.longestGap = 0;
  const video = [...me.elements.values()].find(element => element.videoWidth > 0 || element.srcObject?.getVideoTracks().length);
  if (!video) return;
  let before = performance.now();
  const onFrame = now => {
    me.longestGap = Math.max(me.longestGap, now - before);
    before = now;
    video.requestVideoFrameCallback(onFrame);
  };
  video.requestVideoFrameCallback(now => {
    before = now;
    video.requestVideoFrameCallback(onFrame);
  });
};

const counters = async me => {
  const { inbound, paths } = await me.stats();
  const sum = (list, name) => list.reduce((total, each) => total + (each[name] ?? 0), 0);
  return {
    lost: sum(inbound, 'packetsLost'),
    frozen: sum(inbound, 'totalFreezesDuration'),
    frames: sum(inbound, 'framesDecoded'),
    concealed: sum(inbound, 'concealedSamples') - sum(inbound, 'silentConcealedSamples'),
    plis: sum(inbound, 'pliCount'),
    nacks: sum(inbound, 'nackCount'),
    ports: paths.map(each => each.port).sort(),
    changes: sum(paths, 'changes'),
  };
};

/** Asserts that clients lost no packet and needed no key frame, and that their video continued. */
function assertComplete(before, now) {
  assert.deepEqual([now.lost - before.lost, now.plis - before.plis], [0, 0], 'packets lost on the way to a client, key-frame requests');
  assert.ok(now.frozen - before.frozen < FROZEN_S, `frozen for ${now.frozen - before.frozen} s`);
}

/** Packets from clients that the node never received, and those that it received after a NACK. */
async function lossAtNode(stage) {
  const layers = (await stage.node.workers()).flatMap(worker => worker.peer_details.flatMap(peer => peer.layers));
  const sum = name => layers.reduce((total, layer) => total + layer[name], 0);
  return { missing: sum('missing'), recovered: sum('recovered') };
}

async function move(stage, worker) {
  const response = await fetch(`${stage.node.url}/debug/move`, { method: 'POST', body: JSON.stringify({ room: stage.room, worker }) });
  assert.equal(response.status, 200, await response.clone().text());
  return response.json();
}

/** `ports` is 1 if all workers share a port, or 3. */
async function migrates(stage, ports) {
  const [ada, bob] = await Promise.all([stage.join('ada'), stage.join('bob')]);
  for (const participant of [ada, bob]) await participant.do(me => me.publishTone(440, 0.3));
  await ada.do(me => me.publishCamera({ width: 960, height: 540, frameRate: 20 }));
  await bob.decodes('ada', 'camera', 60);
  await ada.hears('bob');
  await bob.hears('ada');
  const sendsAll = () =>
    ada.until('all three layers are sent', async me => (await me.outbound('camera')).filter(each => each.framesPerSecond > 0).length === 3);
  await sendsAll();
  await bob.do(me => {
    me.room.on(me.L.RoomEvent.DataReceived, (payload, _from, _kind, topic) => {
      if (topic === 'ping') me.room.localParticipant.publishData(payload, { reliable: true, topic: 'echo' });
    });
  });
  await sleep(SETTLED_MS);
  for (const participant of [ada, bob]) await participant.do(watch);
  await Promise.all([ada.forget(), bob.forget()]);
  await ada.do(me => {
    me.sent = 0;
    me.pinging = setInterval(() => {
      me.sent += 1;
      me.room.localParticipant.publishData(new TextEncoder().encode(String(me.sent)), { reliable: true, topic: 'ping' });
    }, 20);
  });
  await sleep(1_000);

  for (const worker of MOVES) {
    const before = await Promise.all([ada, bob].map(participant => participant.do(counters)));
    const lossBefore = await lossAtNode(stage);
    for (const participant of [ada, bob])
      await participant.do(me => {
        me.longestGap = 0;
        me.longestStall = 0;
      });
    const started = performance.now();
    const answer = await move(stage, worker);
    const took = performance.now() - started;
    assert.deepEqual(answer, { moved: stage.single ? 2 : 4, lost: 0 });
    await sleep(SETTLED_MS);
    const seconds = (performance.now() - started) / 1_000;
    const after = await Promise.all([ada, bob].map(participant => participant.do(counters)));
    const loss = await lossAtNode(stage);
    const change = after.map((now, index) =>
      Object.fromEntries(['lost', 'frozen', 'frames', 'concealed', 'plis', 'nacks', 'changes'].map(name => [name, now[name] - before[index][name]])),
    );
    const gap = await bob.do(me => Math.round(me.longestGap));
    const stalls = await Promise.all([ada, bob].map(participant => participant.do(me => Math.round(me.longestStall))));
    console.log(
      `to worker ${worker}: response after ${took.toFixed(0)} ms; ada ${JSON.stringify(change[0])}, bob ${JSON.stringify(change[1])}, longest frame gap ${gap} ms, longest stall of a page ${stalls} ms, at the node missing ${loss.missing - lossBefore.missing}, recovered ${loss.recovered - lossBefore.recovered}`,
    );
    const port = FIRST_PORT + (worker % ports);
    for (const [index, now] of after.entries()) {
      assert.ok(now.ports.length > 0 && now.ports.every(each => each === port), `${now.ports} is not ${port}`);
      assertComplete(before[index], now);
      const connections = stage.single ? 1 : 2;
      assert.equal(change[index].changes, ports > 1 ? connections : 0, 'every connection changes its path once, and only for another port');
    }
    assert.ok(change[1].frames > seconds * FRAMES_PER_SECOND, `${change[1].frames} frames decoded in ${seconds} s`);
    await sendsAll();
    assert.equal(loss.missing - lossBefore.missing, 0, 'packets lost on the way to the node');
  }

  // Chromium never checks a pruned candidate pair again: back at a recent address, media continue through the old
  // worker.
  const before = await Promise.all([ada, bob].map(participant => participant.do(counters)));
  await move(stage, MOVES[0]);
  await sleep(2 * SETTLED_MS);
  for (const [index, participant] of [ada, bob].entries()) {
    const now = await participant.do(counters);
    assertComplete(before[index], now);
  }

  await ada.do(me => clearInterval(me.pinging));
  const sent = await ada.do(me => me.sent);
  const echoed = await ada.until('all messages are echoed', me => {
    const echoes = me.received.filter(each => each.topic === 'echo').map(each => Number(each.text));
    return echoes.length >= me.sent ? echoes : false;
  });
  assert.deepEqual(
    echoed,
    Array.from({ length: sent }, (_, index) => index + 1),
  );
  console.log(`${sent} messages, all echoed in order`);
  for (const participant of [ada, bob]) {
    assert.deepEqual(await participant.do(me => me.seen), [], `${participant.label} got no event`);
    for (const name of ['signalReconnecting', 'reconnecting', 'disconnected', 'trackUnsubscribed', 'trackStreamStateChanged']) {
      assert.equal(await participant.do((me, event) => me.count(event), name), 0, `${participant.label} saw ${name}`);
    }
  }
}

const flags = ports => ['--set', `rtc.udp_port=${FIRST_PORT}-${FIRST_PORT + ports - 1}`, '--set', 'rtc.workers=3'];

forEachMode(CONNECTION_MODES, mode => {
  test.describe(() => {
    const tag = mode === 'v1' ? ['@gate', '@timed'] : '@timed';

    test.use({ ownNode: flags(3) });
    test('a room migrates between three media workers without packet loss', { tag }, ({ stage }) => migrates(stage, 3));
  });

  test.describe(() => {
    test.use({ ownNode: flags(1) });
    test('a room migrates between three media workers at one port without packet loss', { tag: '@timed' }, ({ stage }) => migrates(stage, 1));
  });
});
