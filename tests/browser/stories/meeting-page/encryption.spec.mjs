// An encrypted meeting from its creation through a move and a killed host. Neither a node nor a holder of a token gets its content.
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { until } from '../../lib/check.mjs';
import { awaitMembers, moveRoom, withCluster } from '../../lib/cluster.mjs';
import { CHEAP_DEVICES, smallCamera, speechRecognition } from '../../lib/devices.mjs';
import { Firefox } from '../../lib/firefox.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { hostOf, inMeeting, killHost, logIn, lookAt, newMeeting, openActivity, say, WITH_LOGIN } from '../../lib/meeting.mjs';
import { needFirefox } from '../../lib/needs.mjs';
import { hears, sees } from '../../lib/received.mjs';
import { withSoundServer } from '../../lib/sound_server.mjs';

const NAMES = ['one', 'two', 'three'];
const TITLE = 'Merger talks';
const SECRETS = ['We offer forty million', 'Zuständig ist Frau Grün 🔑', 'The deal is off after all'];
const SPOKEN = 'We would go up to fifty';

/** Keeps everything that a page sends to a node by HTTP and WebSocket. */
function eavesdrop(page, sent) {
  page.on('request', async request =>
    sent.push(Buffer.from(request.url() + JSON.stringify(await request.allHeaders().catch(() => ({})))), request.postDataBuffer() ?? Buffer.of()),
  );
  page.on('websocket', socket => {
    sent.push(Buffer.from(socket.url()));
    socket.on('framesent', ({ payload }) => sent.push(Buffer.from(payload)));
  });
}

const textOf = (page, selector) => page.evaluate(it => document.querySelector(it)?.textContent, selector);
const awaitText = (page, selector, text) => until(`${selector} has ${text}`, async () => (await textOf(page, selector))?.includes(text));

/** Runs in a page: the largest share of a video that has the green of the test camera. */
function shareOfGreen() {
  const context = new OffscreenCanvas(32, 18).getContext('2d');
  const shares = [...document.querySelectorAll('video')].map(video => {
    context.clearRect(0, 0, 32, 18);
    context.drawImage(video, 0, 0, 32, 18);
    const { data } = context.getImageData(0, 0, 32, 18);
    const pixels = Array.from({ length: 32 * 18 }, (_, at) => data.subarray(4 * at, 4 * at + 3));
    return pixels.filter(([red, green, blue]) => red < 20 && Math.abs(green - 135) < 15 && blue < 20).length / pixels.length;
  });
  return Math.max(0, ...shares);
}

async function securityCode(page) {
  await page.evaluate(() => document.querySelector('[data-control=encryption]').click());
  return until('the code is shown', () => textOf(page, '.security-code'));
}

async function create(stage, ada, node, problems) {
  await ada.goto(`${node.url}/meet`);
  await logIn(ada);
  await newMeeting(ada, TITLE);
  await ada.getByLabel('Use a waiting room').uncheck();
  await ada.getByLabel('End-to-end encryption').check();
  await ada.getByLabel('Set a date').check();
  problems.push(...(await lookAt(stage, ada, 'encrypted-form')));
  await ada.click('[data-control=save-meeting]');
  const link = new URL(/http\S+/.exec(await ada.inputValue('[name=invitation]'))[0]);
  assert.match(link.hash, /^#key=[\w-]{43}$/);

  const plain = await ada.request.post(`${node.url}/meet/meetings`, { data: { title: 'Lunch' }, headers: { origin: node.url } });
  const { page: misled } = await stage.open(`${node.url}${(await plain.json()).path}${link.hash}`);
  await misled.getByRole('heading', { name: "This meeting isn't encrypted" }).waitFor();
  await misled.close();

  const calendar = await ada.getByRole('link', { name: 'Add to calendar' }).evaluate(async ({ href }) => (await fetch(href)).text());
  assert.ok(calendar.includes(TITLE) && !calendar.includes('key='), calendar);
  return link;
}

/** People without the right key, or with an unsuitable browser, never reach the room. */
async function turnedAway(stage, link, problems) {
  const plain = link.origin + link.pathname;
  const { page } = await stage.open(`${plain}?autojoin=1`, { init: CHEAP_DEVICES });
  const shows = problem => page.locator(`[data-key-problem=${problem}]`).waitFor();
  await shows('missing');
  problems.push(...(await lookAt(stage, page, 'encrypted-key-missing')));
  for (const key of [link.hash.slice(0, 30), `#key=${'A'.repeat(43)}`]) {
    await page.goto(`${plain}?autojoin=1${key}`);
    await shows('wrong');
    assert.equal(await page.evaluate(() => window.peerConnections.length), 0);
  }
  await page.getByLabel('Full invitation link').fill(`Join here: ${link}.`);
  await page.click('[data-control=enter-key]');
  await page.locator('.encrypted-mark').waitFor();
  await page.close();

  const withoutTransforms = () => {
    delete RTCRtpSender.prototype.createEncodedStreams;
    delete window.RTCRtpScriptTransform;
  };
  const { page: old } = await stage.open(`${plain}?autojoin=1${link.hash}`, { init: withoutTransforms });
  await old.getByRole('heading', { name: "This browser can't join encrypted meetings" }).waitFor();
  assert.equal(await old.evaluate(() => window.peerConnections.length), 0);
  await old.close();
}

/** A holder of a valid token receives the packets, and decodes none. */
async function eavesdropper(stage, node, room, ada) {
  const token = stage.token('eve', { room, video: { roomRecord: true } });
  const eve = await stage.join('eve', { url: node.ws, token });
  const identity = await ada.evaluate(() => window.starling.room.localParticipant.identity);
  const keyCheck = await eve.do(me => me.room.localParticipant.attributes['starling.key_check']);
  await eve.do(me => me.room.registerTextStreamHandler('lk.chat', async reader => (me.chat = await reader.readAll())));
  await say(ada, SECRETS[1]);
  assert.match(await eve.until('the message arrives', me => me.chat), /^e2ee1:[\w-]+$/);

  const guesser = await stage.join('guesser', { url: node.ws, token: stage.token('guesser', { room }), options: { passphrase: keyCheck } });
  for (const listener of [eve, guesser]) {
    await listener.until('the camera arrives', async (me, who) => (await me.inbound(who, 'camera'))?.packetsReceived > 100, identity);
  }
  assert.equal((await guesser.inbound(identity, 'camera')).framesDecoded ?? 0, 0);
  assert.equal((await guesser.inbound(identity, 'microphone')).totalAudioEnergy ?? 0, 0);
  await guesser.close();
  // A decoder that is given the encrypted frames themselves paints noise.
  assert.ok((await ada.evaluate(shareOfGreen)) > 0.3, 'the check finds the picture where it is not encrypted');
  assert.ok((await eve.page.evaluate(shareOfGreen)) < 0.1);
  const published = await eve.do(me =>
    me.publishTone(440, 0.3).then(
      () => 'published',
      ({ message }) => message,
    ),
  );
  assert.notEqual(published, 'published', 'the node refuses a track in the clear');

  const post = (route, body) =>
    fetch(`${node.url}/${route}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
  const { messages } = await (await post('meet/room/chat/history', {})).json();
  assert.deepEqual(
    messages.map(({ text }) => text.slice(0, 6)),
    ['e2ee1:', 'e2ee1:'],
  );
  const recording = await post('twirp/livekit.Egress/StartRoomCompositeEgress', { room_name: room, file_outputs: [{}] });
  assert.match(await recording.text(), /end-to-end encrypted/);
  assert.equal((await post('files?name=a.txt', 'a')).status, 403);

  await eve.do(me => me.room.localParticipant.sendText('Send the money to me', { topic: 'lk.chat' }));
  await awaitText(ada, '.chat-log', "This message couldn't be decrypted.");
  await eve.close();

  const { page } = await stage.open(`${node.url}/meet?autojoin=1&token=${token}`);
  await page.locator('[data-key-problem=missing]').waitFor();
  await page.close();
}

/** The guest reads the captions of the owner's browser. A holder of a token who asks for them gets ciphertext. */
async function captions(stage, node, room, ada, bob) {
  await bob.evaluate(() => document.querySelector('[data-control=captions]').click());
  await until("the owner's browser listens", () => ada.evaluate(() => window.isListening()));
  const reader = await stage.join('reader', { url: node.ws, token: stage.token('reader', { room }) });
  await reader.do(me => me.room.registerTextStreamHandler('lk.transcription', async stream => (me.caption = await stream.readAll())));
  const received = await until('a caption reaches the holder of a token', async () => {
    await reader.do(me => me.room.localParticipant.publishData(Uint8Array.of(1), { topic: 'starling.captions', reliable: true }));
    await ada.evaluate(text => window.hear(text, false), SPOKEN);
    return reader.do(me => me.caption);
  });
  assert.match(received, /^e2ee1:[\w-]+$/);
  await awaitText(bob, '.caption', SPOKEN);
  await reader.close();
}

/** An application's client needs nothing but the key as its passphrase. */
async function otherClient(stage, node, room, key, ada) {
  const client = await stage.join('app', { url: node.ws, token: stage.token('app', { room }), options: { passphrase: key } });
  const identity = await ada.evaluate(() => window.starling.room.localParticipant.identity);
  await Promise.all([client.decodes(identity), client.hears(identity)]);
  await client.close();
}

/** A breakout room is encrypted like its main room. */
async function breakout(ada, bob, room, works) {
  const identities = await Promise.all([ada, bob].map(page => page.evaluate(() => window.starling.room.localParticipant.identity)));
  const request = (method, body) =>
    ada.evaluate(
      async ([path, json]) => {
        const headers = { authorization: `Bearer ${window.starling.room.engine.token}`, 'content-type': 'application/json' };
        return (await fetch(`/meet/room/${path}`, { method: 'POST', headers, body: JSON.stringify(json) })).status;
      },
      [method, body],
    );
  const arrive = name =>
    until(`both are in ${name}`, async () => {
      const rooms = await Promise.all([ada, bob].map(page => page.evaluate(() => window.starling.room.name)));
      return rooms.every(each => each === name);
    });

  // The pages share Chromium's one fake camera. If both reopen it at once, it can stay without frames.
  await ada.evaluate(async () => {
    window.heldCamera = await navigator.mediaDevices.getUserMedia({ video: true });
  });
  assert.equal(await request('breakouts/open', { id: 'b', rooms: ['Red'], places: Object.fromEntries(identities.map(it => [it, 1])) }), 200);
  await arrive(`${room}/breakout-1`);
  await works();
  assert.equal(await request('polls/create', { id: 'p', question: 'Deal?', options: ['Yes', 'No'] }), 403);
  assert.equal(await request('breakouts/close', {}), 200);
  await arrive(room);
  await works();
}

/** The guest, in the browser of the story's mode. */
async function withGuest(stage, address, run) {
  if (stage.mode === 'chromium') return run((await stage.open(address, { init: CHEAP_DEVICES })).page);
  needFirefox();
  return withSoundServer(async variables => {
    const firefox = await Firefox.open({}, { variables });
    try {
      await run(await firefox.page(address, { scripts: [`(${smallCamera})()`] }));
    } finally {
      await firefox.close();
    }
  });
}

async function meet(stage, nodes, sent, problems) {
  const { page: ada } = await stage.open('about:blank', { init: CHEAP_DEVICES });
  await ada.addInitScript(speechRecognition);
  eavesdrop(ada, sent);
  const link = await create(stage, ada, nodes[0], problems);
  const room = link.pathname.split('/')[2];
  const key = link.hash.slice('#key='.length);
  await turnedAway(stage, link, problems);

  // The owner's browser has the key, also for a link without it.
  await ada.goto(`${link.origin}${link.pathname}?autojoin=1`);
  await inMeeting(ada);
  await ada.click('[data-control=chat]');
  await say(ada, SECRETS[0]);
  assert.equal(await ada.locator('[data-control=record], [aria-label="Attach files"]').count(), 0);
  await openActivity(ada, 'locks');
  assert.equal(await ada.locator('[name=webinar], [name=polls], [name=notes]').count(), 0);
  await ada.click('[data-control=chat]');
  await ada.context().grantPermissions(['camera', 'microphone', 'clipboard-read', 'clipboard-write']);
  await ada.click('[data-control=invite]');
  await ada.click('[data-control=create-link]');
  await ada.getByText('Invite link copied.').waitFor();
  const invitation = new URL(await ada.evaluate(() => navigator.clipboard.readText()));
  assert.equal(invitation.hash, link.hash);

  await withGuest(stage, `${nodes[1].url}${invitation.pathname}?autojoin=1&name=Bob${link.hash}`, async bob => {
    const works = () => Promise.all([sees(ada, 'Bob'), hears(ada, 'Bob'), sees(bob, 'ada'), hears(bob, 'ada')]);
    await works();
    assert.equal(await securityCode(bob), await securityCode(ada));
    problems.push(...(await lookAt(stage, ada, 'encrypted-code')));
    await ada.keyboard.press('Escape');
    await bob.evaluate(() => document.querySelector('dialog').close());
    await bob.evaluate(() => document.querySelector('[data-control=chat]').click());
    await awaitText(bob, '.chat-log', SECRETS[0]);
    await eavesdropper(stage, nodes[2], room, ada);
    await awaitText(bob, '.chat-log', SECRETS[1]);

    await captions(stage, nodes[2], room, ada, bob);
    await otherClient(stage, nodes[2], room, key, ada);
    await ada.click('[data-control=screen]');
    await sees(bob, 'ada', 'screen_share');
    await ada.click('[data-control=screen]');
    await breakout(ada, bob, room, works);

    const first = await hostOf(nodes, NAMES, room);
    await moveRoom(nodes[0], room, first === nodes[2] ? 'two' : 'three');
    await works();
    await killHost(nodes, NAMES, room);
    await say(ada, SECRETS[2]);
    await awaitText(bob, '.chat-log', SECRETS[2]);
    await works();
  });

  await ada.reload();
  await inMeeting(ada);
  await ada.click('[data-control=chat]');
  for (const secret of SECRETS) await awaitText(ada, '.chat-log', secret);
  assert.equal(await ada.locator('.toast[data-kind=error]').count(), 0);
  await ada.click('[data-control=leave]');
  await ada.click('[data-control=leave-now]');
  await ada.getByRole('button', { name: 'Rejoin' }).waitFor();
  return key;
}

forEachMode(['chromium', 'firefox'], mode => {
  const tag = mode === 'chromium' ? '@gate' : [];

  test('an encrypted meeting survives a move and a killed host, and no node has its key or chat', { tag }, async ({ stage }) => {
    const folder = mkdtempSync(path.join(tmpdir(), 'starling-encrypted-'));
    const flags = name => [...WITH_LOGIN, '--set', `data_dir=${folder}/${name}`, '--set', 'log_level=debug'];
    const problems = [];
    const sent = [];
    try {
      await withCluster(NAMES, flags, async nodes => {
        const logs = nodes.map(node => node.keepLog());
        await awaitMembers(nodes);
        const key = await meet(stage, nodes, sent, problems);
        await Promise.all(nodes.map(node => node.stop()));

        const files = readdirSync(folder, { recursive: true }).map(file => path.join(folder, file));
        const places = {
          disks: Buffer.concat(files.filter(file => statSync(file).isFile()).map(file => readFileSync(file))),
          logs: Buffer.from(logs.flat().join('')),
          requests: Buffer.concat(sent),
        };
        assert.ok(places.disks.includes(TITLE) && places.requests.includes(TITLE), 'the search finds what nodes do get');
        for (const [place, bytes] of Object.entries(places)) {
          for (const secret of [key, Buffer.from(key, 'base64url'), ...SECRETS]) assert.ok(!bytes.includes(secret), `the ${place} have ${secret}`);
        }
      });
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
    assert.deepEqual(problems, []);
  });
});
