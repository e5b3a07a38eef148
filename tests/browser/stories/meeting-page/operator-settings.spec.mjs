// What an operator adds to the pages without building: links, a language, corrected texts, and the connection check.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { withCluster } from '../../lib/cluster.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { clickControl, inMeeting, inspect, logIn, SCREENS, WITH_LOGIN } from '../../lib/meeting.mjs';

const LINKS = { privacy: 'https://example.org/privacy?a=1&b="2"', imprint: 'https://example.org/imprint', help: 'mailto:help@example.org' };
const FILES = {
  'sv.json': `\uFEFF{\r\n"logIn": "Logga in <nu>",\r\n"nameYou": "{namn} (du)"\r\n}`,
  'de.json': JSON.stringify({ logIn: 'Einloggen' }),
  'he.json': JSON.stringify({ logIn: 'כניסה' }),
};

const links = page => page.locator('.operator-links a').evaluateAll(all => all.map(link => link.getAttribute('href')));

async function languages(page, node) {
  const choose = async (language, heading) => {
    await page.selectOption('[data-control=language]', language);
    await page.getByRole('heading', { name: heading, exact: true }).waitFor();
  };
  await choose({ label: 'svenska' }, 'Logga in <nu>');
  await page.getByLabel('Username').waitFor();
  await choose('de', 'Einloggen');
  await page.getByLabel('Benutzername').waitFor();
  await choose('he', 'כניסה');
  assert.equal(await page.evaluate(() => document.dir), 'rtl');
  await choose('en', 'Log in');
  assert.match(node.log, /sv\.json: nameYou is not used.*no placeholder \{namn\}/);
}

async function form(stage, page) {
  await page.click('[data-control=new-meeting]');
  assert.equal(await page.locator('dialog input:visible').count(), 2, 'the form opens with the title and the date');
  await inspect(stage, page, 'new-meeting');
  await page.getByLabel('Title', { exact: true }).fill('Staff');
  await page.click('[data-control=save-meeting]');
  await page.goto(`${await page.locator('.start-link').textContent()}?cam=0&mic=0`);

  const kept = page.getByText('The server keeps attendance');
  await page.getByText('The chat and other data are kept').waitFor();
  assert.equal(await kept.isVisible(), false);
  await page.getByText('The chat and other data are kept').click();
  await kept.waitFor();
  await inspect(stage, page, 'lobby-links');
}

/** Runs the connection check, and returns the text that it copies. */
async function check(stage, node, policy, { hasPortal = false } = {}) {
  const { page, context } = await stage.open(`${node.url}/meet/check.`, { viewport: SCREENS[stage.mode], policy });
  if (hasPortal) await page.route(/\/meet\/(session|check)$/, route => route.fulfill({ contentType: 'text/html', body: '<h1>Hotel Wi-Fi</h1>' }));
  await context.grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.click('[data-control=start-check]');
  await page.locator('[data-subject=speaker]').waitFor();
  await inspect(stage, page, `check-${policy.only}`);
  await page.click('[data-control=copy-result]');
  await page.getByRole('button', { name: 'Copied' }).waitFor();
  const result = await page.evaluate(() => navigator.clipboard.readText());
  await page.close();
  return result;
}

async function connectionChecks(stage) {
  const { proxy, policy } = await stage.udpProxy();
  const good = await check(stage, stage.node, policy);
  assert.match(good, /Browser: OK \| Mozilla.*\nServer: OK.*\nSound and video: OK \| UDP, RTT \d+ ms, loss [0-4]\.\d %, upload [1-9]\d+ kbit/);
  assert.match(good, /Microphone: OK.*\nCamera: OK \| .*, \d+×\d+/);

  const behindPortal = await check(stage, stage.node, policy, { hasPortal: true });
  assert.match(behindPortal, /Server: Failed.*Can't reach the server.*\nSound and video: Failed.*Can't reach the server/);

  proxy.lose(0.2);
  assert.match(await check(stage, stage.node, policy), /Sound and video: Limited \| UDP.*loses packets/);
  assert.match(await check(stage, stage.node, { only: 'tcp' }), /Sound and video: Limited \| TCP.*blocks UDP/);
  assert.match(await check(stage, stage.node, { only: 'none' }), /Sound and video: Failed.*A firewall may be blocking/);
}

forEachMode(Object.keys(SCREENS), () => {
  test("the pages have the operator's links and languages, and the connection check names the fault of a line", async ({ stage }) => {
    const folder = mkdtempSync(path.join(tmpdir(), 'starling-languages-'));
    for (const [name, content] of Object.entries(FILES)) writeFileSync(path.join(folder, name), content);
    const settings = [`languages=${folder}`, ...Object.entries(LINKS).map(([name, url]) => `${name}_url='${url}'`)];
    const flags = [...WITH_LOGIN, ...settings.flatMap(setting => ['--set', `meetings.${setting}`])];

    await withCluster(['one'], flags, async ([node]) => {
      const { page } = await stage.open(`${node.url}/meet`, { viewport: SCREENS[stage.mode] });
      await languages(page, node);
      assert.deepEqual(await links(page), Object.values(LINKS));
      await logIn(page);
      await form(stage, page);
      assert.deepEqual(await links(page), Object.values(LINKS));
      await page.click('[data-control=join]');
      await inMeeting(page);
      await clickControl(page, 'settings');
      assert.deepEqual(await links(page), Object.values(LINKS));
    }).finally(() => rmSync(folder, { recursive: true }));
    await connectionChecks(stage);
  });
});
