// The admin page with a simulated feed of 100 nodes and 5,000 rooms: measures and prints the time of an update.
import assert from 'node:assert/strict';
import { sleep } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';

const [NODES, ROOMS, CHANGES] = [100, 5_000, 20];
const PATIENT_MS = 1_000; // limit for a very slow machine; the measured time is printed

const room = (number, host) => ({
  name: `room ${number}`,
  host: `n${host}`,
  epoch: 1,
  standby: `n${(host + 1) % NODES}`,
  participants: number % 9,
  tracks: number % 5,
  subscriptions: number % 40,
});

function node(number) {
  const load = { cpu_millicores: (number * 37) % 4000, egress_mbps: (number * 11) % 1000, rooms: ROOMS / NODES, participants: 200 };
  return {
    node_id: `n${number}`,
    boot_id: 1,
    state: 'serving',
    address: `10.0.0.${number}:7946`,
    roles: ['room'],
    region: `region ${number % 4}`,
    version: '0.1.0',
    capacity: { cpu_millicores: 4000, egress_mbps: 1000 },
    load,
    rooms: 50,
    http: `http://10.0.0.${number}:7880`,
    ready: true,
  };
}

test('the admin page shows changes among 100 nodes and 5,000 rooms', { tag: '@timed' }, async ({ stage }) => {
  const { page } = await stage.open('about:blank', { viewport: { width: 1440, height: 900 } });
  let stream;
  await page.routeWebSocket(/\/admin\/api\/v1\/live/, socket => {
    stream = socket;
  });
  await page.goto(`${stage.node.url}/admin/`);
  for (let waited = 0; !stream && waited < 100; waited += 1) await sleep(50);
  const nodes = Object.fromEntries(Array.from({ length: NODES }, (_, number) => [`n${number}`, node(number)]));
  const rooms = Object.fromEntries(Array.from({ length: ROOMS }, (_, number) => [`room ${number}`, room(number, number % NODES)]));
  stream.send(JSON.stringify({ type: 'snapshot', feed: 'f', sequence: 0, node: 'n0', nodes, rooms, missing: [], audit: null, events: [] }));
  await page
    .locator('.box')
    .nth(NODES - 1)
    .waitFor();
  await page.evaluate(() => {
    window.starlingAdmin.updates.length = 0;
  });
  for (let number = 1; number <= CHANGES; number += 1) {
    // Changes of a busy second: the load of every node, and twenty migrated rooms.
    const changed = Object.fromEntries(
      Object.entries(nodes).map(([name, node]) => [
        name,
        { ...node, load: { ...node.load, cpu_millicores: (node.load.cpu_millicores + number * 40) % 4000 } },
      ]),
    );
    const moved = Object.fromEntries(
      Array.from({ length: 20 }, (_, index) => [`room ${number * 20 + index}`, room(number * 20 + index, (number + index) % NODES)]),
    );
    stream.send(JSON.stringify({ type: 'change', sequence: number, nodes: changed, rooms: moved }));
    await sleep(250);
  }
  const updates = (await page.evaluate(() => window.starlingAdmin.updates)).sort((a, b) => a - b);
  assert.equal(updates.length, CHANGES);
  const [median, worst] = [updates[CHANGES / 2], updates[CHANGES - 1]];
  const frames = await page.evaluate(
    () =>
      new Promise(resolve => {
        const [times, list] = [60, []];
        let last = performance.now();
        const scroller = document.querySelector('main');
        const step = now => {
          list.push(now - last);
          last = now;
          scroller.scrollTop += 40;
          if (list.length < times) requestAnimationFrame(step);
          else resolve(list.sort((a, b) => a - b));
        };
        requestAnimationFrame(step);
      }),
  );
  console.log(
    `time of an update: median ${median.toFixed(0)} ms, worst ${worst.toFixed(0)} ms; frames while scrolling: median ${frames[30].toFixed(0)} ms, p95 ${frames[56].toFixed(0)} ms`,
  );
  assert.ok(median < PATIENT_MS, `an update took ${median} ms`);
});
