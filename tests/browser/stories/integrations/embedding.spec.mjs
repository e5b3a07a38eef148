// The meeting page in a frame of another site: the example of docs/meeting-api.md, with a second participant.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { inMeeting, onThreeNodes } from '../../lib/meeting.mjs';

const DOCS = path.resolve(import.meta.dirname, '../../../../docs/meeting-api.md');

/** Collects the events from the start: a listener that the story adds after the page has loaded would miss the first ones. */
const COLLECT = `
  Object.assign(window, { meeting, seen: [] });
  for (const name of ['joined', 'left', 'participant-joined', 'participant-left', 'media', 'chat', 'hand', 'error'])
    meeting.addEventListener(name, ({ detail }) => window.seen.push([name, detail]));
`;

/** Waits for an event of the meeting in an application's page; returns its detail. */
const eventOf = (page, name, test = () => true) =>
  until(`event ${name}`, async () => (await page.evaluate(() => window.seen)).find(([each, detail]) => each === name && test(detail))?.[1]);

/** Serves the example with the address of the node, on an origin of its own; `undefined` if this machine lacks the address. */
async function application(node, address) {
  const [, example] = /```html\n([\s\S]*?)```/.exec(readFileSync(DOCS, 'utf8'));
  const body = example.replace('http://localhost:7880', node.url).replace(/const meeting = .*/, line => line + COLLECT);
  const server = http.createServer((_, response) => response.writeHead(200, { 'content-type': 'text/html' }).end(body));
  await new Promise(resolve => server.listen(0, address).once('listening', resolve).once('error', resolve));
  return server.address() ? server : undefined;
}

test('another site embeds a meeting and controls it', ({ stage }) =>
  onThreeNodes(stage, async ({ nodes }) => {
    const server = await application(nodes[0], '127.0.0.1');
    const stranger = await application(nodes[0], '::1');
    const join = async (name, node) => {
      const { page } = await stage.open(`${node.url}/meet?room=demo&name=${name}&autojoin=1&cam=0`);
      await inMeeting(page);
      return page;
    };
    try {
      await join('Cem', nodes[2]);
      const { page } = await stage.open(`http://127.0.0.1:${server.address().port}/`);
      const event = (name, test) => eventOf(page, name, test);
      const refused = (method, ...values) =>
        page.evaluate(
          ([name, args]) =>
            window.meeting[name](...args).then(
              () => 'accepted',
              ({ message }) => message,
            ),
          [method, values],
        );
      const frame = page.frameLocator('iframe');
      await frame.locator('[data-control=leave]').waitFor();
      assert.equal((await event('joined')).room, 'demo');
      assert.equal(await frame.locator('[data-control=invite]').isVisible(), false, 'the invitation is hidden');
      assert.equal(await frame.locator('html').getAttribute('data-theme'), 'dark');

      await event('participant-joined', ({ name }) => name === 'Cem');
      const ben = await join('Ben', nodes[1]);
      await event('participant-joined', ({ name }) => name === 'Ben');
      await page.click('#mute');
      await event('media', ({ microphone }) => !microphone);
      await frame.getByRole('button', { name: 'Unmute' }).waitFor();
      await ben.keyboard.press('Control+Alt+h');
      await event('hand', ({ name, raised }) => name === 'Ben' && raised);
      await ben.keyboard.press('Control+Alt+c');
      await ben.getByRole('textbox').fill('<b>Hello</b>');
      await ben.keyboard.press('Enter');
      assert.equal((await event('chat')).text, '<b>Hello</b>');

      await page.evaluate(() => window.meeting.setLanguage('de'));
      await frame.getByRole('button', { name: 'Verlassen' }).waitFor();
      await page.evaluate(() => window.meeting.hide(['chat', 'header']));
      assert.equal(await frame.locator('[data-control=chat]').isVisible(), false);
      assert.match(await refused('hide', ['caht']), /"caht" cannot be hidden; the parts are header/);
      assert.match(await refused('join', { room: 'other' }), /leave it first/);
      assert.match(await refused('setTheme', 'blue'), /"blue" is none of auto/);
      await stage.screenshot(page, 'meet-embedded');

      // A click in the application allows sharing the screen in the frame.
      await page.evaluate(() => document.querySelector('#mute').addEventListener('click', () => window.meeting.setScreen(true)));
      await page.click('#mute');
      await event('media', ({ screen }) => screen);
      await page.evaluate(() => window.meeting.leave());
      await event('left', ({ reason }) => reason === 'CLIENT_INITIATED');
      assert.match(await refused('join', { token: 'x' }), /Zugangstoken/);

      // In development mode, only sites at localhost and 127.0.0.1 control the page.
      if (!stranger) return;
      const origin = `http://[::1]:${stranger.address().port}`;
      const other = await stage.open(origin);
      const why = (await eventOf(other.page, 'error')).message;
      assert.ok(why.endsWith(`meetings.embed_origins of the node has to contain ${origin}`), why);
    } finally {
      server.close();
      stranger?.close();
    }
  }));
