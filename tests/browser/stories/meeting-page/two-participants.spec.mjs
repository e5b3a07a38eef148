// The meeting page with two participants, with screenshots for a manual review.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { CHEAP_DEVICES } from '../../lib/devices.mjs';
import { test } from '../../lib/fixtures.mjs';
import { meetByUrl } from '../../lib/meet.mjs';
import { attachFile } from '../../lib/meeting.mjs';

test('two participants meet on the meeting page', { tag: '@gate' }, async ({ stage }) => {
  const pages = await meetByUrl(stage, ['Ada Lovelace', 'Bob Moran'], { init: CHEAP_DEVICES });
  await stage.screenshot(pages[0], 'meet-two');
  const problems = [];
  const check = async (page, what) => problems.push(...(await accessibilityProblems(page)).map(fault => `${what}: ${fault}`));
  await check(pages[0], 'meeting');
  for (const panel of ['chat', 'people', 'settings']) {
    await pages[0].click(`[data-control=${panel}]`);
    await check(pages[0], panel);
    if (panel === 'settings') await pages[0].keyboard.press('Escape');
    else await pages[0].click(`[data-control=${panel}]`);
  }
  // A participant with the permission records, and all others see the indicator.
  await pages[0].click('[data-control=record]');
  await pages[0].click('[data-control=start-recording]');
  await pages[1].waitForSelector('.recorded:not([hidden])');
  await stage.screenshot(pages[1], 'meet-recorded');
  await pages[0].click('[data-control=pause]');
  await pages[0].waitForSelector('.recorded[data-recording=paused]:not([hidden])');
  await stage.screenshot(pages[0], 'meet-recording-paused');
  await pages[0].click('[data-control=pause]');
  await pages[1].waitForSelector('.recorded[data-recording=on]:not([hidden])');
  await pages[0].click('[data-control=record][data-tone=active]');
  await pages[1].waitForSelector('.recorded[hidden]', { state: 'attached' });
  // A file in the chat is downloaded by the other participant.
  for (const page of pages) await page.click('[data-control=chat]');
  await attachFile(pages[0], 'Übersicht.html', 'text/html', '<script>alert(1)</script>');
  const [saved] = await Promise.all([pages[1].waitForEvent('download'), pages[1].click('a.chat-file')]);
  assert.equal(saved.suggestedFilename(), 'Übersicht.html');
  assert.equal(await readFile(await saved.path(), 'utf8'), '<script>alert(1)</script>');
  await pages[0].locator('.chat-row.own[data-state=sent] a.chat-file').waitFor();
  await check(pages[0], 'a file in the chat');
  await stage.screenshot(pages[0], 'meet-file');
  await pages[0].emulateMedia({ colorScheme: 'dark' });
  await stage.screenshot(pages[0], 'meet-file-dark');
  await check(pages[0], 'a file in the chat, dark theme');
  for (const page of pages) await page.click('[data-control=chat]');
  await stage.screenshot(pages[0], 'meet-two-dark');
  await check(pages[0], 'meeting, dark theme');
  await pages[1].setViewportSize({ width: 390, height: 844 });
  await stage.screenshot(pages[1], 'meet-two-phone');
  const overflow = await pages[1].evaluate(() => document.documentElement.scrollWidth - innerWidth);
  assert.ok(overflow <= 0, `the page is ${overflow} px wider than the phone`);
  await check(pages[1], 'meeting on a phone');
  await pages[1].click('[data-control=leave]');
  await pages[1].locator('.farewell').waitFor();
  await check(pages[1], 'farewell');
  const lobby = await stage.visit(`/meet?${new URLSearchParams({ room: stage.room })}`, { viewport: { width: 1280, height: 720 } });
  await lobby.locator('[data-control=join]').waitFor();
  await check(lobby, 'lobby');
  assert.deepEqual(problems, []);
});
