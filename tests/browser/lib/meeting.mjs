// Meeting pages at the nodes of a cluster.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { accessibilityProblems } from './axe.mjs';
import { PATIENCE_MS, until } from './check.mjs';
import { awaitMembers, getAdmin, withCluster } from './cluster.mjs';

export const DESKTOP = { width: 1280, height: 720 };
export const PHONE = { width: 390, height: 844 };

/** Opens the meeting page of a node and joins; `video` has grants of the token. */
export async function joinMeeting(
  stage,
  node,
  name,
  { identity = name.toLowerCase(), video = {}, viewport = DESKTOP, cam = '0', mic = '1', init, colorScheme = 'light' } = {},
) {
  const token = stage.token(identity, { name, video: { canUpdateOwnMetadata: true, ...video } });
  const query = new URLSearchParams({ token, autojoin: '1', cam, mic });
  return (await stage.open(`${node.url}/meet?${query}`, { viewport, colorScheme, init })).page;
}

export const inMeeting = page => page.locator('[data-control=leave]').waitFor();

/** Modes of a story that runs in a small room, and in one whose participants have a part each. */
export const ROOM_MODES = ['whole room', 'subrooms'];

/** Like `withCluster`, once all nodes serve. In the mode `subrooms`, the story's room has to grow onto a second node. */
export function withMeeting(stage, names, args, run) {
  const grows = stage.mode === 'subrooms';
  return withCluster(names, grows ? [...args, '--set', 'room.subroom_size=1'] : args, async nodes => {
    await awaitMembers(nodes);
    const hasGrown = async () => {
      const { parts } = await getAdmin(
        nodes.find(node => !node.exit),
        `rooms/${stage.room}`,
      );
      return parts.some(part => part.host !== parts[0].host);
    };
    await Promise.all([run(nodes), grows && until('the room has parts on two nodes', hasGrown, 2 * PATIENCE_MS, 500)]);
  });
}

/**
 * Runs a story on three nodes. `tell` gets `nodes`, `kill()` for the room's host, and `join(name, options)`, which joins at the
 * next living node in turn and returns the page once it is in the meeting.
 */
export function onThreeNodes(stage, tell) {
  const names = ['one', 'two', 'three'];
  return withMeeting(stage, names, [], async nodes => {
    let joins = 0;
    const join = async (name, options) => {
      const alive = nodes.filter(node => !node.exit);
      const page = await joinMeeting(stage, alive[joins++ % alive.length], name, options);
      await inMeeting(page);
      return page;
    };
    await tell({ nodes, join, kill: () => killHost(nodes, names, stage.room) });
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

/** Modes of a story that runs on a desktop and on a phone. */
export const SCREENS = { desktop: DESKTOP, phone: PHONE };

/** Presses a control that phones have behind "More". */
export async function clickControl(page, name) {
  const more = page.locator('[data-control=more]');
  if (await more.isVisible()) await more.click();
  await page.click(`[data-control=${name}]`);
}

/** Opens one of the panels in the menu "Activities". */
export async function openActivity(page, name) {
  await clickControl(page, 'activities');
  await page.click(`[data-item=${name}]`);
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
  Promise.all(pages.map(page => until('the page is connected', () => page.evaluate(() => window.starling.room.state === 'connected'))));

/** Takes screenshots on a desktop and a phone, and returns what axe finds. */
export async function lookAt(stage, page, name) {
  const problems = [];
  for (const [device, viewport] of Object.entries(SCREENS)) {
    await page.setViewportSize(viewport);
    await stage.screenshot(page, `${name}-${device}`);
    problems.push(...(await accessibilityProblems(page)).map(problem => `${name}, ${device}: ${problem}`));
  }
  await page.setViewportSize(DESKTOP);
  return problems;
}

/** Takes a screenshot in the story's mode, and fails on what axe finds. */
export async function inspect(stage, page, name) {
  await stage.screenshot(page, `${name}-${stage.mode}`);
  assert.deepEqual(await accessibilityProblems(page), [], name);
}

export const clickButton = (page, name) => page.getByRole('button', { name, exact: true }).click();

/** Chooses an entry in the menu of a participant; the list of people has to be open. */
export async function actOn(page, name, entry) {
  await clickButton(page, `More options for ${name}`);
  await page.getByRole('menuitem', { name: entry }).click();
}

/** Answers the file picker that `open` opens. */
export async function pickFile(page, open, name, mimeType, content) {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), open()]);
  await chooser.setFiles({ name, mimeType, buffer: Buffer.from(content) });
}

export const attachFile = (page, ...file) => pickFile(page, () => clickButton(page, 'Attach files'), ...file);

/** The content of the file that `save` downloads. */
export async function download(page, save) {
  const [file] = await Promise.all([page.waitForEvent('download'), save()]);
  return readFile(await file.path());
}

export async function say(page, text) {
  await page.locator('[data-panel=chat] textarea').fill(text);
  await page.keyboard.press('Enter');
  await page.locator('.chat-row.own[data-state=sent]', { hasText: text }).waitFor();
}

/** Launches a poll; the panel of the polls has to be open. */
export async function launchPoll(page, question, options) {
  await clickButton(page, 'New poll');
  await page.getByRole('textbox', { name: 'Question' }).fill(question);
  for (const [index, option] of options.entries()) await page.getByLabel(`Option ${index + 1}`).fill(option);
  await clickButton(page, 'Launch poll');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

export const awaitRoom = (page, name) =>
  until(`the page is in ${name}`, () =>
    page.evaluate(room => window.starling.room.name === room && window.starling.room.state === 'connected', name),
  );

/** Flags of a node at which guests need a link, and `ada` logs in with the password `correct horse`. */
export const WITH_LOGIN = [
  ...['--set', 'meetings.access=link', '--set'],
  'meetings.users=[{name: ada, password_hash: "$argon2id$v=19$m=19456,t=2,p=1$MBocezFUPdycQCyVa1fmMw$99tUvr4mXi9BzQJRCeL4QjFJfjcvOK0aJK4PMCxkWPw"}]',
];

export async function logIn(page, password = 'correct horse') {
  await page.getByLabel('Username').fill('ada');
  await page.getByLabel('Password').fill(password);
  await page.click('[data-control=log-in]');
}

/** Opens the form for a new meeting with all its settings, and fills in the title. */
export async function newMeeting(page, title) {
  await page.click('[data-control=new-meeting]');
  await page.getByLabel('Title', { exact: true }).fill(title);
  await page.getByText('More settings').click();
}

/** Opens a link and joins without devices. */
export async function followLink(page, link, name) {
  await page.goto(`${link}?cam=0&mic=0`);
  await page.getByLabel('Your name').fill(name);
  await page.click('[data-control=join]');
}

/** Presses a control, and confirms the question that follows. */
export async function confirmed(page, control) {
  await page.click(`[data-control=${control}]`);
  await page.locator('dialog .primary.danger:not([data-control])').click();
}

/** Closes the breakout rooms without the countdown; their panel has to be open. */
export async function closeBreakouts(page) {
  await confirmed(page, 'breakouts-close');
  await page.click('[data-control=breakouts-close-now]');
}

/** Runs in a page: counts the notes of its sounds in `notesPlayed`. */
export function countNotes() {
  const { start } = OscillatorNode.prototype;
  window.notesPlayed = 0;
  OscillatorNode.prototype.start = function (...values) {
    window.notesPlayed += 1;
    start.apply(this, values);
  };
}
