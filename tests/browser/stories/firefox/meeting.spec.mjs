// Two participants meet in Firefox, at two nodes: camera, sound, a shared screen and chat; then one WebSocket is cut, and
// the room migrates.
import assert from 'node:assert/strict';
import { awaitMembers, getAdmin, migrateRoom, withCluster } from '../../lib/cluster.mjs';
import { smallCamera } from '../../lib/devices.mjs';
import { Firefox } from '../../lib/firefox.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needFirefox } from '../../lib/needs.mjs';
import { FOR_FIREFOX } from '../../lib/node.mjs';
import { TcpProxy } from '../../lib/proxy.mjs';

/** Headless Firefox has no screen to capture, so the page gets a picture instead. `stats` are those of all open connections. */
const HELPERS = `
  window.stats = async () => {
    const open = window.peerConnections.filter(connection => connection.connectionState !== 'closed');
    return (await Promise.all(open.map(connection => connection.getStats()))).flatMap(report => [...report.values()]);
  };
  // The first, empty document has no devices.
  if (navigator.mediaDevices) navigator.mediaDevices.getDisplayMedia = async () => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 640, height: 360 });
    const context = canvas.getContext('2d');
    setInterval(() => {
      context.fillStyle = 'hsl(' + (performance.now() / 10) % 360 + ' 80% 50%)';
      context.fillRect(0, 0, 640, 360);
    }, 100);
    return canvas.captureStream(10);
  };`;

const click = (page, control) => page.evaluate(name => document.querySelector(`[data-control=${name}]`).click(), control);

/** Waits until this number of videos move. */
const sees = (page, count) =>
  page.until(
    `${count} videos move`,
    async wanted => {
      const moves = video =>
        new Promise(resolve => {
          let frames = 0;
          const onFrame = () => (++frames > 2 ? resolve(true) : video.requestVideoFrameCallback(onFrame));
          video.requestVideoFrameCallback(onFrame);
          setTimeout(resolve, 1_000, false);
        });
      const moving = await Promise.all([...document.querySelectorAll('video')].map(moves));
      return moving.filter(Boolean).length >= wanted;
    },
    count,
  );

/** Waits until the received audio is louder than silence. */
const hears = page =>
  page.until('audio', async () => {
    const streams = (await window.stats()).filter(stat => stat.type === 'inbound-rtp' && stat.kind === 'audio');
    const energy = streams.reduce((sum, stat) => sum + stat.totalAudioEnergy, 0);
    const before = window.energy ?? energy;
    window.energy = energy;
    return energy > before;
  });

async function chat(from, to, text) {
  await from.evaluate(words => {
    const form = document.querySelector('.chat-form');
    Object.assign(form.querySelector('textarea'), { value: words }).dispatchEvent(new Event('input'));
    form.requestSubmit();
  }, text);
  await to.until(`the message ${text}`, words => document.querySelector('.chat-log')?.textContent.includes(words), text);
}

const sids = async (node, room) => {
  const { participants } = (await getAdmin(node, 'rooms')).rooms.find(({ name }) => name === room);
  return participants.map(({ sid }) => sid).sort();
};

/** Waits until all media of a page go to one of a node's UDP ports. */
const awaitMediaAt = (page, node) =>
  page.until(
    `its media go to ${node.ports.udp}`,
    async ports => {
      const stats = await window.stats();
      const remotes = stats.filter(stat => stat.type === 'candidate-pair' && stat.selected).map(pair => pair.remoteCandidateId);
      return remotes.length > 0 && stats.every(stat => !remotes.includes(stat.id) || ports.includes(stat.port));
    },
    node.ports.udp.map(address => Number(address.split(':').at(-1))),
  );

test('two participants meet in Firefox, through a cut WebSocket and a migration', { tag: '@gate' }, async ({ stage }) => {
  needFirefox();
  const closing = [];
  try {
    await withCluster(['one', 'two'], FOR_FIREFOX, async nodes => {
      const firefox = await Firefox.open();
      closing.unshift(() => firefox.close());
      await awaitMembers(nodes);
      const proxies = await Promise.all(nodes.map(node => TcpProxy.open(Number(node.http().split(':').at(-1)))));
      closing.unshift(() => proxies.forEach(proxy => proxy.close()));
      const open = async (name, index) => {
        const query = new URLSearchParams({ room: stage.room, name, autojoin: '1', mic: '1' });
        const page = await firefox.page(`http://127.0.0.1:${proxies[index].port}/meet?${query}`, { scripts: [HELPERS, `(${smallCamera})()`] });
        // Firefox gives a page no devices while another window has the focus.
        await page.until(`${name} has joined`, () => window.starling?.room?.state === 'connected');
        return page;
      };
      const [ada, bob] = [await open('Ada', 0), await open('Bob', 1)];
      await Promise.all([sees(ada, 2), sees(bob, 2), hears(ada), hears(bob)]);
      await click(ada, 'screen');
      await sees(bob, 3);
      for (const page of [ada, bob]) await click(page, 'chat');
      await chat(ada, bob, 'hello');
      await chat(bob, ada, 'hello back');

      const before = await sids(nodes[0], stage.room);
      assert.equal(before.length, 2);
      proxies[0].cut();
      await chat(ada, bob, 'after the cut');
      await chat(bob, ada, 'also after the cut');
      assert.deepEqual(await sids(nodes[0], stage.room), before, 'the session is resumed');

      const host = await migrateRoom(nodes, stage.room);
      await Promise.all([awaitMediaAt(ada, host), awaitMediaAt(bob, host)]);
      await Promise.all([sees(ada, 2), sees(bob, 3), hears(ada), hears(bob)]);
      await chat(ada, bob, 'after the migration');
      await chat(bob, ada, 'also after the migration');
      assert.deepEqual(await sids(nodes[0], stage.room), before, 'the sessions have moved');
    });
  } finally {
    for (const close of closing) await close();
  }
});
