// A user's line loses packets, blocks media, and goes offline. Both pages say whose line it is, and what helps.
import assert from 'node:assert/strict';
import { sleep, until } from '../../lib/check.mjs';
import { smallCamera } from '../../lib/devices.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { clickButton, clickControl, inMeeting, inspect, joinMeeting, SCREENS } from '../../lib/meeting.mjs';
import { hears, inbound, sees } from '../../lib/received.mjs';

/** Longer than the LiveKit client tries by itself. */
const OFFLINE_MS = 75_000;
const MEASURE_MS = 2000;

const banner = (page, text) => page.locator('[data-banner]', { hasText: text }).waitFor();
const qualities = page => page.locator('.tile .quality').evaluateAll(bars => bars.map(({ dataset }) => dataset.quality).sort());

async function loss(stage, { ada, bob, udp }) {
  const told = bob.getByText("Ada's connection is unstable. Yours is fine.").waitFor();
  udp.lose(0.35);
  await Promise.all([ada.locator('[data-card=connection]', { hasText: 'Your connection is unstable' }).waitFor(), told]);
  assert.equal(await bob.locator('[data-card=connection]').count(), 0);
  await inspect(stage, ada, 'line-loss');

  await clickButton(ada, 'Save data');
  udp.lose(0);
  await ada.getByText('Camera hidden to save data').waitFor();
  await ada.locator('[data-control=camera][data-tone=off]').waitFor();
  await until("Bob's camera is no longer sent to Ada", async () => {
    const before = await inbound(ada, 'Bob', 'camera');
    await sleep(MEASURE_MS);
    return (await inbound(ada, 'Bob', 'camera')).bytesReceived === before.bytesReceived;
  });
  await hears(ada, 'Bob');
  await ada.locator('[data-card=connection]').waitFor({ state: 'detached' });
  await inspect(stage, ada, 'line-saving');

  await clickControl(ada, 'settings');
  await ada.getByRole('switch', { name: 'Save data' }).click();
  await ada.keyboard.press('Escape');
  await sees(ada, 'Bob');
}

async function blockedMedia({ ada, udp }) {
  udp.lose(1);
  await banner(ada, /aren't getting through|can't reach the meeting/);
  udp.lose(0);
  await ada.locator('[data-banner]:empty').waitFor({ state: 'attached' });
  await sees(ada, 'Bob');
}

async function offline(stage, { ada, bob, udp, tcp }) {
  udp.lose(1);
  tcp.cut({ refuse: true });
  await banner(ada, "Your device can't reach the meeting, and nobody can see or hear you.");
  await until('the bars are not green', async () => (await qualities(ada)).join() === 'lost,unknown');

  await ada.context().setOffline(true);
  await banner(ada, "You're offline");
  await ada.click('[data-control=chat]');
  const isOnTop = notice => {
    const { x, y, width, height } = notice.getBoundingClientRect();
    return document.elementFromPoint(x + width / 2, y + height / 2) === notice;
  };
  assert.ok(await ada.locator('[data-banner]').evaluate(isOnTop), 'the chat does not cover the banner');
  await inspect(stage, ada, 'line-offline');
  await sleep(OFFLINE_MS);
  udp.lose(0);
  tcp.restore();
  await ada.context().setOffline(false);
  await ada.locator('.meeting[data-link=up]').waitFor();
  await Promise.all([sees(ada, 'Bob'), hears(bob, 'Ada')]);
  await ada.locator('[data-banner]:empty').waitFor({ state: 'attached' });
}

forEachMode(Object.keys(SCREENS), () => {
  test('the page says whose line is bad, and returns from more than a minute offline', async ({ stage }) => {
    const bob = await joinMeeting(stage, stage.node, 'Bob', { cam: '1', init: smallCamera });
    await inMeeting(bob);
    const tcp = await stage.tcpProxy();
    const { proxy: udp, policy } = await stage.udpProxy();
    const address = `http://127.0.0.1:${tcp.port}/meet?autojoin=1&token=${stage.token('ada', { name: 'Ada' })}`;
    const { page: ada } = await stage.open(address, { viewport: SCREENS[stage.mode], policy, init: smallCamera });
    await inMeeting(ada);
    await Promise.all([sees(ada, 'Bob'), sees(bob, 'Ada')]);

    const call = { ada, bob, udp, tcp };
    await loss(stage, call);
    await blockedMedia(call);
    await offline(stage, call);
  });
});
