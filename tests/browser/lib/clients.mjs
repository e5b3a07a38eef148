// Each kind of client behind one interface, for stories that treat all alike. A client is called `guest`, and meets `ada` in Chromium.
// It has some of: `publishes`, `received()` with counters of sound and pictures, `send(text)`, `texts()`, `failures` and `close()`.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { until } from './check.mjs';
import { sendRtmp, sendWhip } from './encoders.mjs';
import { Firefox } from './firefox.mjs';
import { needProgram } from './needs.mjs';
import { PageServer } from './page_server.mjs';
import { Phone, PROFILES } from './phone.mjs';

/** Calls a route of the server API with all grants. */
export async function callServer(stage, node, route, body) {
  const token = stage.token('application', { video: { roomCreate: true, roomAdmin: true, roomRecord: true, ingressAdmin: true } });
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const response = await fetch(node.url + route, { method: 'POST', headers, body: JSON.stringify(body) });
  const answer = await response.json();
  assert.equal(response.status, 200, JSON.stringify(answer));
  return answer;
}

/** Creates the guest's ingress, and returns its key. */
export async function streamKey(stage, node, input_type) {
  const request = { input_type, room_name: stage.room, participant_identity: 'guest' };
  return (await callServer(stage, node, '/twirp/livekit.Ingress/CreateIngress', request)).stream_key;
}

const decoded = page =>
  page.do(async me => {
    const { inbound } = await me.stats();
    return ['totalAudioEnergy', 'framesDecoded'].map(name => inbound.reduce((sum, stream) => sum + (stream[name] ?? 0), 0));
  });

/** A participant with livekit-client that publishes a tone and a small camera. */
export async function inBrowser(stage, identity, options) {
  const page = await stage.join(identity, options);
  await page.do(async (me, hasTone) => {
    if (hasTone) await me.publishTone();
    else await me.room.localParticipant.setMicrophoneEnabled(true, { echoCancellation: false, noiseSuppression: false }, { dtx: false });
    await me.publishCamera({ width: 160, height: 120, frameRate: 10, simulcast: false });
  }, !options?.browser);
  return {
    page,
    publishes: true,
    received: () => decoded(page),
    send: text => page.do((me, text) => me.room.localParticipant.publishData(new TextEncoder().encode(text), { reliable: true }), text),
    texts: () => page.do(me => me.received.map(each => each.text)),
    close: () => page.close(),
  };
}

const phone =
  profile =>
  async (stage, { url }) => {
    const client = await Phone.join(profile, await stage.participant('guest'), url, stage.token('guest'));
    return {
      phone: client,
      publishes: true,
      failures: client.failures,
      received: () => decoded(client.page),
      send: text => client.send(text),
      texts: () => client.texts,
      close: () => Promise.all([client.close(), client.page.close()]),
    };
  };

/** Runs in a page: plays over WHEP, and connects again when the connection ends. */
function playWhep(_, token) {
  const connect = async () => {
    const peer = new RTCPeerConnection();
    const again = () => {
      peer.close();
      setTimeout(connect, 1_000);
    };
    const tracks = ['audio', 'video'].map(kind => peer.addTransceiver(kind, { direction: 'recvonly' }).receiver.track);
    document.body.replaceChildren(Object.assign(document.createElement('video'), { srcObject: new MediaStream(tracks), autoplay: true }));
    await peer.setLocalDescription();
    const headers = { 'content-type': 'application/sdp', authorization: `Bearer ${token}` };
    const response = await fetch(await window.address(), { method: 'POST', headers, body: peer.localDescription.sdp }).catch(() => {});
    if (response?.status !== 201) return again();
    await peer.setRemoteDescription({ type: 'answer', sdp: await response.text() });
    const { transport } = peer.getReceivers()[0];
    transport.onstatechange = () => transport.state === 'closed' && peer.connectionState !== 'closed' && again();
    peer.onconnectionstatechange = () => peer.connectionState === 'disconnected' && again();
  };
  return connect();
}

/** Starts of the clients. `url` is that of a load balancer, and `node()` the node to which it sends new connections. */
export const CLIENTS = {
  Chromium: (stage, { url }) => inBrowser(stage, 'guest', { url }),

  async Firefox(stage, { url }) {
    const [pages, firefox] = [await PageServer.open(), await Firefox.open({})];
    const client = await inBrowser(stage, 'guest', { url, browser: firefox.forParticipants(pages.url) });
    return { ...client, close: () => client.close().finally(() => Promise.all([firefox.close(), pages.close()])) };
  },

  async Python(stage, { url }) {
    const program = await stage.python('guest', { url });
    for (const command of ['publish_audio', 'publish_video']) await program.do(command);
    return {
      publishes: true,
      received: () => program.do('state').then(({ audio, video }) => [audio.ada?.audible, video.ada?.frames]),
      send: text => program.do('send_data', { text }),
      texts: async () => (await program.do('state')).data.map(each => each.text),
      close: () => program.close(),
    };
  },

  async Go(stage, { url }) {
    needProgram('ffmpeg');
    const program = await stage.sdk('go', 'guest', { url, options: { listens: true, single: false } });
    for (const [name, source] of Object.entries({
      'tone.ogg': 'sine=r=48000,volume=4 -c:a libopus -page_duration 20000',
      'camera.ivf': 'testsrc2=s=160x90:r=10 -c:v libvpx -deadline realtime -g 10',
    })) {
      const file = stage.outputPath(name);
      execFileSync('ffmpeg', [...`-v error -y -t 120 -f lavfi -i ${source}`.split(' '), file]);
      await program.do('publish_file', { file });
    }
    const values = name => program.events.filter(({ event }) => event === name).map(each => each.values[0]);
    return {
      publishes: true,
      received: () => ['audio', 'video'].map(kind => values('packets').filter(each => each === kind).length),
      send: text => program.do('send', { text }),
      texts: () => values('data_received'),
      close: () => program.close(),
    };
  },

  ...Object.fromEntries(Object.entries(PROFILES).map(([name, profile]) => [name, phone(profile)])),

  async WHIP(stage, { node }) {
    return { publishes: true, ...(await sendWhip(() => `${node().url}/whip`, await streamKey(stage, node(), 'WHIP_INPUT'))) };
  },

  async WHEP(stage, { node }) {
    const page = await stage.participant('guest');
    await page.page.exposeFunction('address', () => `${node().url}/whep/ada`);
    await page.do(playWhep, stage.token('guest'));
    return { received: () => decoded(page), close: () => page.close() };
  },

  async RTMP(stage, { node }) {
    const key = await streamKey(stage, node(), 'RTMP_INPUT');
    return { publishes: true, ...sendRtmp(() => `rtmp://${node().ports.rtmp[0]}/live/${key}`) };
  },

  async 'watch page'(stage, { node }) {
    const request = { room_name: stage.room, segment_outputs: [{}], advanced: { width: 320, height: 180, framerate: 15 } };
    const { egress_id } = await callServer(stage, node(), '/twirp/livekit.Egress/StartRoomCompositeEgress', request);
    const { page, context } = await stage.open(node().url + (await callServer(stage, node(), `/recordings/${egress_id}/links`, {})).path);
    return {
      delayMs: 5_000,
      received: () => page.locator('video').evaluate(video => [video.webkitAudioDecodedByteCount, video.webkitDecodedFrameCount]),
      close: () => Promise.all([context.close(), callServer(stage, node(), '/twirp/livekit.Egress/StopEgress', { egress_id })]),
    };
  },
};

/** Waits until sound and pictures have both arrived in three intervals in a row. */
async function plays(who, client) {
  let [last, intervals] = [await client.received(), 0];
  const grows = async () => {
    const counts = await client.received();
    [intervals, last] = [counts.every((count, index) => count > last[index]) ? intervals + 1 : 0, counts];
    assert.ok(intervals >= 3, `sound and pictures so far: ${counts}`);
    return true;
  };
  await until(`${who} has sound and pictures`, grows, undefined, 700);
}

/** Checks sound, pictures and then a message, in each direction that the guest has. */
export async function meets(ada, guest, text) {
  try {
    await Promise.all([guest.received && plays('the guest', guest), guest.publishes && plays('ada', ada)]);
    for (const [from, to] of guest.send
      ? [
          [ada, guest],
          [guest, ada],
        ]
      : []) {
      await from.send(text);
      await until(`${to === ada ? 'ada' : 'the guest'} has the message "${text}"`, async () => (await to.texts()).includes(text));
    }
  } finally {
    assert.deepEqual(guest.failures ?? [], []);
  }
}
