// A class of bots with tiny cameras and microphones, and the faults that its viewers must survive.
import { spawn } from 'node:child_process';
import path from 'node:path';
import { PATIENCE_MS, until } from './check.mjs';
import { awaitMembers, getAdmin, moveRoom, withCluster } from './cluster.mjs';
import { needBuilt } from './needs.mjs';
import { BINARY } from './node.mjs';

const CHAOS = process.env.STARLING_CHAOS ?? path.join(path.dirname(BINARY), 'starling-chaos');
const NAMES = ['one', 'two', 'three'];
/** The room stays on one node, so that it moves and fails as a whole. */
const FLAGS = ['--config-body', 'room: {subroom_size: 0}'];

/**
 * Fills a room on three nodes, and calls `watch` with the node at which everybody has the WebSocket. It returns a function that waits
 * until the viewer has all its pictures. That must hold at first, after a move, and after the new host was killed.
 */
export function watchClass(room, { people, microphones }, watch) {
  needBuilt(CHAOS, 'cargo');
  return withCluster(NAMES, FLAGS, async nodes => {
    await awaitMembers(nodes);
    const [entry] = nodes;
    const bots = spawn(CHAOS, ['cameras', '--url', entry.ws, '--room', room, '--people', String(people), '--microphones', String(microphones)], {
      stdio: ['pipe', 'ignore', 'inherit'],
    });
    const listed = async () => (await getAdmin(entry, 'rooms')).rooms.find(({ name }) => name === room);
    try {
      await until(`${people} people have joined`, async () => (await listed())?.participants.length === people, PATIENCE_MS, 500);
      const awaitPictures = await watch(entry);
      await awaitPictures('at first');

      const host = (await listed()).host === 'two' ? 'three' : 'two';
      await moveRoom(entry, room, host);
      await awaitPictures('after a move');

      process.kill(nodes[NAMES.indexOf(host)].pid, 'SIGKILL');
      await until('the room has another host', async () => ![undefined, host].includes((await listed())?.host), PATIENCE_MS, 200);
      await awaitPictures('after its host was killed');
    } finally {
      bots.kill();
    }
  });
}
