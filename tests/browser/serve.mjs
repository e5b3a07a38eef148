// Participants in one browser, as a program for tests/python/harness/sdk_program.py. Each has a page that runs SCRIPT; commands are the
// methods of its `window.participant`, and in Chromium `window.emit` prints an event. usage: serve.mjs SCRIPT [firefox]
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Browser, Participant } from './lib/browser.mjs';
import { Firefox } from './lib/firefox.mjs';
import { PageServer } from './lib/page_server.mjs';

const CONSOLE_LINES = 5; // last lines of the page's console, added to errors
const [script, kind] = process.argv.slice(2);
const browser = kind === 'firefox' ? await openFirefox() : await Browser.open();
const participants = new Map();

async function openFirefox() {
  const pages = await PageServer.open();
  const firefox = await Firefox.open();
  return { ...firefox.forParticipants(pages.url), close: () => firefox.close() };
}

async function loadScript({ page }) {
  if (kind === 'firefox') {
    await page.evaluate(
      source => document.head.append(Object.assign(document.createElement('script'), { text: source })),
      readFileSync(script, 'utf8'),
    );
    return;
  }
  await page.exposeFunction('emit', event => console.log(JSON.stringify(event)));
  await page.addScriptTag({ path: script });
}

async function answer({ id, person: name, command, ...args }) {
  let participant = participants.get(name);
  try {
    if (command === 'join') {
      participant = await Participant.open(browser, name);
      participants.set(name, participant);
      await loadScript(participant);
    }
    if (!participant) throw new Error('no client of that name');
    let value = 'null';
    if (command === 'close') {
      participants.delete(name);
      await participant.close();
    } else {
      // As text: Playwright's conversion of long lists keeps the browser busy for seconds.
      value = await participant.page.evaluate(
        async ([what, given]) => JSON.stringify((await window.participant[what](given)) ?? null),
        [command, args],
      );
    }
    console.log(`{"id":${id},"value":${value}}`);
  } catch (error) {
    const log = participant?.console.split('\n').slice(-CONSOLE_LINES).join('\n') ?? '';
    console.log(JSON.stringify({ id, error: `${error.message}\n${log}` }));
  }
}

const lines = createInterface({ input: process.stdin });
lines.on('line', line => answer(JSON.parse(line)));
lines.on('close', async () => {
  await browser.close();
  process.exit(0);
});
