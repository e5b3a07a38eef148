// Two hundred bots join and leave through three nodes; the admin page, the admin API, the metrics and the bots have
// the same numbers.
import { PATIENCE_MS, until } from '../../lib/check.mjs';
import { getAdmin, openWebSocket, awaitMembers, metric, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { accessToken } from '../../lib/token.mjs';

const [BOTS, ROOMS, AT_ONCE] = [200, 20, 16];

/** Participants as the page shows them: in its status bar, and as a sum over all rooms. */
const shown = page =>
  page.evaluate(() => {
    const total = [...document.querySelectorAll('.status-bar dl div')].find(part => part.querySelector('dt').textContent.startsWith('participant'));
    const cells = [...document.querySelectorAll('.cell')].map(cell => Number(/: (\d+) participants?$/.exec(cell.title)[1]));
    return { total: Number(total.querySelector('dd').textContent), cells: cells.reduce((sum, count) => sum + count, 0) };
  });

async function counted(page, nodes, bots) {
  const sum = async name => (await Promise.all(nodes.map(node => metric(node, name)))).reduce((all, one) => all + one, 0);
  const { rooms } = await getAdmin(nodes[0], 'rooms');
  const { members } = await getAdmin(nodes[1], 'cluster');
  return {
    bots: bots.size,
    rooms: rooms.reduce((all, room) => all + room.participants.length, 0),
    gossip: members.reduce((all, member) => all + member.load.participants, 0),
    metrics: await sum('livekit_participant_total'),
    websockets: await sum('starling_http_websockets'),
    ...(await shown(page)),
  };
}

test('page, API, metrics and bots agree on the number of 200 bots', { tag: '@gate' }, async ({ stage }) => {
  await withCluster(['one', 'two', 'three'], [], async nodes => {
    await awaitMembers(nodes);
    const { page } = await stage.open(`${nodes[2].url}/admin/`, { viewport: { width: 1440, height: 900 } });
    await page.locator('.source[data-phase=live]').waitFor();
    // A bot counts for as long as its WebSocket is open.
    const bots = new Set();
    let next = 0;
    const enter = async () => {
      for (let number = next++; number < BOTS; number = next++) {
        const socket = await openWebSocket(nodes[number % nodes.length], accessToken({ room: `room ${number % ROOMS}`, identity: `bot ${number}` }));
        bots.add(socket);
        socket.on('close', () => bots.delete(socket));
      }
    };
    try {
      await Promise.all(Array.from({ length: AT_ONCE }, enter));
      for (const left of [BOTS, BOTS / 2]) {
        for (const bot of [...bots].slice(left)) bot.send(JSON.stringify({ leave: {} }));
        let counts;
        // The bots have no media, so on a slow machine the node may disconnect some of them; the number of open
        // WebSockets counts.
        await until(
          `all count ${left} bots or the same smaller number`,
          async () => {
            counts = await counted(page, nodes, bots);
            if (new Set(Object.values(counts)).size === 1 && counts.bots > left / 2 && counts.bots <= left) return true;
            throw new Error(JSON.stringify(counts));
          },
          PATIENCE_MS,
          250,
        );
        console.log(`${JSON.stringify(counts)}`);
      }
      const mismatches = await Promise.all(nodes.map(node => metric(node, 'starling_audit_mismatch')));
      if (mismatches.some(value => value !== 0)) throw new Error(`the audit found mismatches: ${mismatches}`);
    } finally {
      for (const bot of bots) bot.terminate();
    }
  });
});
