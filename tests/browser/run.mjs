#!/usr/bin/env node
// Runs the browser stories one after the other against one shared node and one shared Chromium.
// usage: run.mjs [--json FILE] [--list] [--gate] [--file NAME] [part of a story's name or file]…
// --gate: only the stories, and of these only the modes, that are listed in the `gate` of their files
// --list: prints each story's file and name, and `alone` if its result depends on the machine's load
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { Browser } from './lib/browser.mjs';
import { Skip } from './lib/check.mjs';
import { Node } from './lib/node.mjs';
import { Stage } from './lib/stage.mjs';

const HERE = import.meta.dirname;
export const OUTPUT = path.resolve(HERE, '../../target/e2e');
const STORY_MS = 300_000; // timeout of a story without `limitMs`
const CLEAN_UP_MS = 60_000;
const UNTIL_MS = 1_000 * (process.env.STARLING_TESTS_UNTIL ?? Infinity); // seconds since the Unix epoch; later stories are skipped

async function load(filters, gate, only) {
  const stories = [];
  for (const file of readdirSync(path.join(HERE, 'stories'))
    .filter(name => (only ? name === only : name.endsWith('.mjs')))
    .sort()) {
    const { default: story } = await import(pathToFileURL(path.join(HERE, 'stories', file)));
    for (const mode of gate ? (story.gate ?? []) : (story.modes ?? ['v0', 'v1'])) {
      const name = mode ? `${story.name} (${mode})` : story.name;
      if (!filters.length || filters.some(part => `${name} ${file}`.includes(part))) stories.push({ ...story, file, mode, name });
    }
  }
  return stories;
}

function bounded(what, promise, ms) {
  let timer;
  const limit = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} took longer than ${ms} ms`)), ms);
  });
  return Promise.race([promise, limit]).finally(() => clearTimeout(timer));
}

/** Runs one story; returns its result. If the node or the browser has ended, the next story gets a new one. */
async function tell(story, shared) {
  const started = performance.now();
  const result = { name: story.name, file: story.file };
  let stage;
  try {
    if (Date.now() > UNTIL_MS) throw new Skip('skipped: the time limit of --minutes was over');
    shared.browser = shared.browser?.alive ? shared.browser : await Browser.open();
    const own = story.node !== undefined;
    if (!own) shared.node = shared.node && !shared.node.exit ? shared.node : await Node.open();
    stage = new Stage({ browser: shared.browser, node: own ? await Node.open(story.node) : shared.node, own, story, output: OUTPUT });
    await bounded('the story', story.run(stage), story.limitMs ?? STORY_MS);
    if (stage.node.exit && !story.ends) throw new Error(`the node ended: ${JSON.stringify(stage.node.exit)}`);
    result.status = 'passed';
  } catch (error) {
    result.status = error instanceof Skip ? 'skipped' : 'failed';
    result.reason = error.message;
    if (result.status === 'failed') result.detail = `${error.stack}\n\n${stage?.report() ?? ''}`;
  }
  try {
    await bounded('cleaning up', stage?.close(), CLEAN_UP_MS);
  } catch (error) {
    Object.assign(result, {
      status: 'failed',
      reason: [result.reason, error.message].filter(Boolean).join('\n'),
      detail: result.detail ?? error.stack,
    });
  }
  result.seconds = Math.round(performance.now() - started) / 1000;
  return result;
}

function print(result) {
  const word = { passed: 'ok  ', failed: 'FAIL', skipped: 'skip' }[result.status];
  console.log(`${word} ${result.name}  ${result.seconds.toFixed(1)} s${result.status === 'skipped' ? `  # ${result.reason}` : ''}`);
  if (result.status === 'failed') {
    console.log(`     ${result.reason.replaceAll('\n', '\n     ')}`);
    const file = path.join(OUTPUT, `failed-${result.name.replaceAll(/[^a-z0-9]+/gi, '-')}.txt`);
    writeFileSync(file, result.detail);
    console.log(`     more in ${path.relative(path.resolve(HERE, '../..'), file)}`);
  }
}

const args = process.argv.slice(2);
const json = args.includes('--json') ? args.splice(args.indexOf('--json'), 2)[1] : null;
const list = args.includes('--list') && args.splice(args.indexOf('--list'), 1);
const gate = args.includes('--gate') && args.splice(args.indexOf('--gate'), 1);
const only = args.includes('--file') ? args.splice(args.indexOf('--file'), 2)[1] : null;
const stories = await load(args, gate, only);
if (list) {
  for (const story of stories) console.log([story.file, story.name, ...['alone', 'heavy'].filter(mark => story[mark])].join('\t'));
  process.exit(0);
}

mkdirSync(OUTPUT, { recursive: true });
const shared = {};
const results = [];
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, async () => {
    await shared.node?.stop(1_000);
    process.exit(130);
  });
}
for (const story of stories) {
  const result = await tell(story, shared);
  results.push(result);
  print(result);
}
await shared.browser?.close();
const end = await shared.node?.stop();
if (end && end.code !== 0) {
  const result = {
    name: 'the shared node ends cleanly on SIGTERM',
    status: 'failed',
    reason: JSON.stringify(end),
    detail: shared.node.log,
    seconds: 0,
  };
  results.push(result);
  print(result);
}
const of = status => results.filter(result => result.status === status).length;
if (json) writeFileSync(json, JSON.stringify({ results }, null, 1));
console.log(`browser stories: passed ${of('passed')}, failed ${of('failed')}, skipped ${of('skipped')}`);
process.exit(of('failed') ? 1 : 0);
