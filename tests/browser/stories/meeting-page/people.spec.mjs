// Two people of one name, a new name, a person's volume, the own picture, a request to unmute, and messages that the user has not seen.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { smallCamera } from '../../lib/devices.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { actOn, clickButton, followLink, inMeeting, inspect, SCREENS, say } from '../../lib/meeting.mjs';
import { hears } from '../../lib/received.mjs';

const names = page => page.locator('[data-person] .person-name').allTextContents();
const announced = (page, text) => page.locator('[data-announcer]', { hasText: new RegExp(`^${text}$`) }).waitFor({ state: 'attached' });

async function show(page, panel) {
  if (!(await page.locator(`[data-panel=${panel}]`).isVisible())) await page.click(`[data-control=${panel}]`);
}

/** Returns the name under which everybody sees the second Anna. */
async function namesakes(stage, { host, first, second }) {
  await show(second, 'people');
  const [, own] = await until('the second Anna has a number', async () => /^(anna #\d+) \(you\)$/m.exec((await names(second)).join('\n')));
  await show(host, 'chat');
  const recipients = await host.locator('[data-control=chat-to] option').allTextContents();
  assert.equal(new Set(recipients.map(name => name.toLowerCase())).size, 3, recipients.join());
  await host.selectOption('[data-control=chat-to]', { label: own });
  await say(host, 'Only for you');
  await inspect(stage, host, 'namesakes');

  await show(second, 'chat');
  await second.locator('.chat-log', { hasText: 'Only for you' }).waitFor();
  await show(first, 'chat');
  await first.getByText('No messages yet').waitFor();
  await host.selectOption('[data-control=chat-to]', '');
  return own;
}

async function rename({ host, second }, own) {
  await show(second, 'people');
  await actOn(second, own, 'Change my name');
  await second.getByLabel('Your name').fill('Anna <b>Berg</b>');
  await clickButton(second, 'Save');
  await show(host, 'people');
  await until('the numbers are gone', async () => (await names(host)).sort().join() === 'Anna,Anna <b>Berg</b>,Host (you)');
  await second.reload();
  await second.locator('.tile.own .tile-name', { hasText: 'Anna <b>Berg</b> (you)' }).waitFor();
}

async function askToUnmute(stage, { host, first }) {
  await first.keyboard.press('Escape');
  await actOn(host, 'Anna', 'Ask Anna to unmute');
  await until('the tab says so', async () => (await first.title()).startsWith('The host is asking you to unmute.'));
  await inspect(stage, first, 'ask-to-unmute');
  await clickButton(first, 'Stay muted');
  await actOn(host, 'Anna', 'Ask Anna to unmute');
  await first.locator('[data-card=ask-unmute] .primary').click();
  await announced(first, 'Microphone on');
  await first.locator('[data-card=ask-unmute]').waitFor({ state: 'detached' });
}

async function volume(stage, { host, first }) {
  const awaitVolume = wanted =>
    until(`Anna plays at ${wanted}`, async () => (await host.locator('audio').evaluateAll(all => all.map(it => it.volume).join())) === wanted);
  await awaitVolume('1');
  await actOn(host, 'Anna', 'Change volume');
  await host.getByRole('slider', { name: 'Volume of Anna' }).fill('0.25');
  await inspect(stage, host, 'volume');
  await host.keyboard.press('Escape');
  await awaitVolume('0.25');
  const trackId = () => first.evaluate(() => window.starling.room.localParticipant.getTrackPublication('microphone').trackSid);
  const before = await trackId();
  await first.reload();
  await until('Anna has a new microphone', async () => (await trackId()) !== before);
  await hears(host, 'Anna');
  await awaitVolume('0.25');
}

async function shortcuts(page) {
  for (const [keys, text] of [
    ['Control+d', 'Microphone off'],
    ['Control+e', 'Camera on'],
    ['Control+e', 'Camera off'],
    ['Control+Alt+h', 'Hand raised'],
    ['Control+Alt+h', 'Hand lowered'],
  ]) {
    await page.locator('.control[aria-busy=true]').waitFor({ state: 'detached' });
    await page.keyboard.press(keys);
    await announced(page, text);
  }
}

async function unread(stage, { host, first }) {
  await show(first, 'chat');
  await show(host, 'chat');
  await say(first, Array.from({ length: 60 }, (_, line) => `Line ${line}`).join('\n'));
  await host.locator('.chat-log', { hasText: 'Line 59' }).waitFor();
  await host
    .locator('.chat-log')
    .evaluate(log => new Promise(resolve => Object.assign(log, { onscroll: () => log.scrollTop === 0 && resolve(), scrollTop: 0 })));
  await say(first, 'Did you see this?');
  await until('the title counts it', async () => (await host.title()).startsWith('(1) '));
  await inspect(stage, host, 'unread-below');
  await clickButton(host, '1 new message');
  await until('it is read', async () => !(await host.title()).startsWith('('));
  const last = await host.getByText('Did you see this?').boundingBox();
  assert.ok(last.y > 0 && last.y < SCREENS[stage.mode].height, JSON.stringify(last));
}

test.use({ ownNode: ['--set', 'meetings.access=open'] });

forEachMode(Object.keys(SCREENS), mode => {
  const tag = mode === 'desktop' ? '@gate' : [];

  test('namesakes are told apart, and names, volumes, requests and unread messages reach the user', { tag }, async ({ stage }) => {
    const join = async name => {
      const { page } = await stage.open('about:blank', { viewport: SCREENS[stage.mode], init: smallCamera });
      await followLink(page, `${stage.node.url}/m/${stage.room}`, name);
      await inMeeting(page);
      return page;
    };
    const pages = { host: await join('Host'), first: await join('Anna'), second: await join('anna') };
    await until('the host has everybody', async () => (await pages.host.locator('.tile').count()) === 3);

    await rename(pages, await namesakes(stage, pages));
    await askToUnmute(stage, pages);
    await volume(stage, pages);
    await actOn(pages.host, 'Host', 'Hide my own picture');
    await pages.host.locator('.tile.own').waitFor({ state: 'detached' });
    assert.equal(await pages.host.locator('.tile').count(), 2);
    await pages.first.locator('[data-control=mic][data-tone=plain][aria-keyshortcuts]').waitFor();
    await shortcuts(pages.first);
    await unread(stage, pages);
  });
});
