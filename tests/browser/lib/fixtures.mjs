// Playwright's `test` with the fixtures of the stories. A worker has one Chromium and one shared node, and each story has a stage.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { test as base } from '@playwright/test';
import { Browser } from './browser.mjs';
import { Node } from './node.mjs';
import { Stage } from './stage.mjs';

/** Clients have two peer connections in the mode `v0`, and one in `v1` and all other modes. */
export const CONNECTION_MODES = ['v0', 'v1'];

export const test = base.extend({
  /** The variant of the story, available as `stage.mode`. */
  mode: [null, { option: true }],
  /** Flags of a node that only this story uses, instead of the shared one. */
  ownNode: [null, { option: true }],
  /** Whether the story may end `stage.node`. */
  stopsNode: [false, { option: true }],

  chromium: [chromium, { scope: 'worker' }],
  sharedNode: [sharedNode, { scope: 'worker' }],
  stage,
});

/** Calls `declare(mode)` for each mode, in a group of tests that has the mode as its title and its option. */
export function forEachMode(modes, declare) {
  for (const mode of modes) {
    test.describe(mode, () => {
      test.use({ mode });
      declare(mode);
    });
  }
}

// biome-ignore lint/correctness/noEmptyPattern: Playwright reads the dependencies of a fixture from this pattern.
async function chromium({}, use) {
  const browser = await Browser.open();
  await use(browser);
  await browser.close();
}

// biome-ignore lint/correctness/noEmptyPattern: Playwright reads the dependencies of a fixture from this pattern.
async function sharedNode({}, use) {
  assert.ok(process.env.STARLING_ISOLATED || process.env.STARLING_E2E_URL, 'the worker has a network namespace of its own');
  const node = await Node.open();
  await use(node);

  const end = await node.stop();
  if (end) assert.equal(end.code, 0, `the shared node did not end cleanly on SIGTERM: ${JSON.stringify(end)}\n${node.log}`);
}

async function stage({ chromium, sharedNode, mode, ownNode, stopsNode }, use, testInfo) {
  Node.started = [];
  const node = ownNode ? await Node.open(ownNode) : sharedNode;
  const stage = new Stage({ browser: chromium, node, mode, room: roomName(testInfo), output: testInfo.outputDir });
  await use(stage);

  const unexpectedExit = stopsNode ? undefined : node.exit;
  if (unexpectedExit || testInfo.status !== testInfo.expectedStatus) {
    await attach(testInfo, 'pages-and-programs', stage.report());
    await attach(testInfo, 'nodes', logsOf(new Set([node, ...Node.started])));
  }

  await stage.close();
  // A story that has reached its time limit has not stopped its nodes.
  await Promise.all(Node.started.map(each => each.stop()));
  if (!sharedNode.exit) await sharedNode.impair();
  assert.ok(!unexpectedExit, `the node ended: ${JSON.stringify(unexpectedExit)}`);
}

/** The same in every run, because a cluster chooses a room's nodes by its name. */
function roomName({ titlePath, repeatEachIndex }) {
  const hash = createHash('sha256').update(`${titlePath} ${repeatEachIndex}`).digest('hex');
  return `story-${hash.slice(0, 8)}`;
}

const logsOf = nodes => [...nodes].map(node => `--- ${node.name} at ${node.ports?.http}\n${node.log}`).join('\n\n');

/** Attaches a file, because reporters print only the beginning of an attached text. */
async function attach(testInfo, name, text) {
  const path = testInfo.outputPath(`${name}.log`);
  await writeFile(path, text);
  testInfo.attachments.push({ name, path, contentType: 'text/plain' });
}
