// Meeting pages at the nodes of a cluster.
import { accessibilityProblems } from './axe.mjs';
import { until } from './check.mjs';
import { awaitMembers, getAdmin, withCluster } from './cluster.mjs';

const CONNECTED_MS = 30_000;
export const DESKTOP = { width: 1280, height: 720 };
export const PHONE = { width: 390, height: 844 };

/** Opens the meeting page of a node and joins; `video` has grants of the token. */
export async function joinMeeting(stage, node, name, { video = {}, viewport = DESKTOP, cam = '0', mic = '1', init } = {}) {
  const token = stage.token(name.toLowerCase(), { name, video: { canUpdateOwnMetadata: true, ...video } });
  const query = new URLSearchParams({ token, autojoin: '1', cam, mic });
  return (await stage.open(`${node.url}/meet?${query}`, { viewport, colorScheme: 'light', init })).page;
}

export const inMeeting = page => page.locator('[data-control=leave]').waitFor();

/**
 * The `run` of a story on three nodes. `tell` gets `nodes`, `kill()` for the room's host, and `join(name, options)`, which joins at the
 * next living node in turn and returns the page once it is in the meeting.
 */
export function onThreeNodes(tell) {
  const names = ['one', 'two', 'three'];
  return stage =>
    withCluster(names, [], async nodes => {
      await awaitMembers(nodes);
      let joins = 0;
      const join = async (name, options) => {
        const alive = nodes.filter(node => !node.exit);
        const page = await joinMeeting(stage, alive[joins++ % alive.length], name, options);
        await inMeeting(page);
        return page;
      };
      await tell(stage, { nodes, join, kill: () => killHost(nodes, names, stage.room) });
    });
}

/** Whether a page shows the microphone of a participant as on. */
export const micOn = (page, identity) => page.evaluate(who => window.starling.room.getParticipantByIdentity(who)?.isMicrophoneEnabled, identity);

/** The tile that is larger than all others; `null` in the grid. */
export const largest = page =>
  page.evaluate(() => {
    const tiles = [...document.querySelectorAll('.tile')].map(tile => ({ id: tile.dataset.tile, width: tile.offsetWidth }));
    const [first, second] = tiles.sort((a, b) => b.width - a.width);
    return first && second && first.width > 2 * second.width ? first.id : null;
  });

/** Opens one of the panels in the menu "Activities". */
export async function openActivity(page, name) {
  await page.keyboard.press('a');
  await page.click(`[data-activity=${name}]`);
}

/** Names of the participants in the same room, without the user. */
export const others = page => page.evaluate(() => [...window.starling.room.remoteParticipants.keys()].sort().join());

export const awaitOthers = (page, identities, ms) =>
  until(`the others are ${identities || 'nobody'}`, async () => (await others(page)) === identities, ms);

/** The node that hosts a room. */
export async function hostOf(nodes, names, room) {
  const alive = nodes.find(node => !node.exit);
  const { host } = (await getAdmin(alive, 'rooms')).rooms.find(({ name }) => name === room);
  return nodes[names.indexOf(host)];
}

/** Kills the host of a room. Pages of this node continue at another one, but cannot be loaded again. */
export async function killHost(nodes, names, room) {
  const node = await hostOf(nodes, names, room);
  process.kill(node.pid, 'SIGKILL');
  await node.exited;
}

/** Waits until the pages are connected again. */
export const awaitConnected = pages =>
  Promise.all(pages.map(page => until('the page is connected', () => page.evaluate(() => window.starling.room.state === 'connected'), CONNECTED_MS)));

/** Takes screenshots on a desktop and a phone, and returns what axe finds. */
export async function lookAt(stage, page, name) {
  const problems = [];
  for (const [device, viewport] of Object.entries({ desktop: DESKTOP, phone: PHONE })) {
    await page.setViewportSize(viewport);
    await stage.screenshot(page, `${name}-${device}`);
    problems.push(...(await accessibilityProblems(page)).map(problem => `${name}, ${device}: ${problem}`));
  }
  await page.setViewportSize(DESKTOP);
  return problems;
}
