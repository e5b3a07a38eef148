// The meeting and the user's device: Back, the screen lock, the system's controls, installation, and a call of two on a phone.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { smallCamera } from '../../lib/devices.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { awaitOthers, clickButton, clickControl, inMeeting, inspect, joinMeeting, micOn, SCREENS } from '../../lib/meeting.mjs';

/** Runs in a page: keeps its wake locks and the handlers of its media session. */
function watchDevice() {
  window.locks = [];
  window.actions = {};
  if (!navigator.wakeLock) return;
  navigator.wakeLock.request = async type => {
    const lock = { type, released: false, release: async () => (lock.released = true) };
    window.locks.push(lock);
    return lock;
  };
  const setActionHandler = navigator.mediaSession.setActionHandler.bind(navigator.mediaSession);
  navigator.mediaSession.setActionHandler = (action, handler) => {
    setActionHandler(action, handler);
    window.actions[action] = handler;
  };
}

const held = page => page.evaluate(() => window.locks.filter(({ type, released }) => type === 'screen' && !released).length);
const question = page => page.getByRole('dialog', { name: 'Leave the meeting?' });

async function goBack(page, layers) {
  await until(`the history has ${layers} layers`, () => page.evaluate(least => history.state?.depth > least, layers));
  // Chromium merges a Back with one that is still pending.
  await page.evaluate(() => {
    const arrived = new Promise(resolve => addEventListener('popstate', () => resolve(), { once: true }));
    history.back();
    return arrived;
  });
}

async function backClosesThenAsks(stage, ada) {
  await ada.click('[data-control=people]');
  await clickButton(ada, 'More options for Bob');
  await goBack(ada, 2);
  await ada.getByRole('menu').waitFor({ state: 'detached' });
  await clickControl(ada, 'settings');
  // On a phone, the history has the layer of the menu "More" before the dialog is open.
  await ada.getByRole('dialog').waitFor();
  await goBack(ada, 2);
  await ada.getByRole('dialog').waitFor({ state: 'detached' });
  assert.ok(await ada.locator('[data-panel=people]').isVisible(), 'one Back closes one thing');
  await goBack(ada, 1);
  await ada.locator('[data-panel=people]').waitFor({ state: 'detached' });

  await goBack(ada, 0);
  await question(ada).waitFor();
  await inspect(stage, ada, 'back-question');
  await clickButton(ada, 'Cancel');

  // The guard outlasts a reload, and a panel that its own button has closed.
  await ada.reload();
  await inMeeting(ada);
  await ada.click('[data-control=chat]');
  await ada.locator('[data-panel=chat] [data-close]').click();
  await goBack(ada, 0);
  await question(ada).waitFor();
  await ada.keyboard.press('Escape');
  assert.equal(await ada.evaluate(() => window.starling.room.state), 'connected');
}

async function ownPicture(stage, ada) {
  const own = await ada.locator('.tile.own').boundingBox();
  const other = await ada.locator('.tile:not(.own)').boundingBox();
  const isInside = own.x > other.x && own.y > other.y && own.x + own.width < other.x + other.width;
  assert.equal(isInside && own.width < other.width / 3, stage.mode === 'phone', JSON.stringify({ own, other }));
  await inspect(stage, ada, 'call-of-two');
}

forEachMode(Object.keys(SCREENS), mode => {
  const tag = mode === 'phone' ? '@gate' : [];

  test('Back closes a panel and then asks, and the screen stays awake', { tag }, async ({ stage }) => {
    const init = `(${watchDevice})(); (${smallCamera})()`;
    const bob = await joinMeeting(stage, stage.node, 'Bob', { cam: '1', init: smallCamera });
    await inMeeting(bob);
    const ada = await joinMeeting(stage, stage.node, 'Ada', { viewport: SCREENS[stage.mode], cam: '1', init });
    await inMeeting(ada);
    await until('both cameras play', async () => (await ada.locator('.tile.playing').count()) === 2);
    await ownPicture(stage, ada);

    assert.equal(await held(ada), 1);
    await ada.evaluate(() => {
      window.locks[0].released = true;
      document.dispatchEvent(new Event('visibilitychange'));
    });
    await until('the page holds the lock again after the browser has released it', async () => (await held(ada)) === 1);

    const session = await ada.context().newCDPSession(ada);
    const { installabilityErrors } = await session.send('Page.getInstallabilityErrors');
    assert.deepEqual(
      installabilityErrors.filter(({ errorId }) => errorId !== 'in-incognito'),
      [],
    );
    const { errors, manifest } = await session.send('Page.getAppManifest');
    assert.deepEqual([errors, manifest.name, manifest.startUrl], [[], 'Starling', `${stage.node.url}/meet`]);
    for (const { url, sizes } of manifest.icons) {
      const size = await ada.evaluate(async address => (await createImageBitmap(await (await fetch(address)).blob())).width, url);
      assert.equal(`${size}x${size}`, sizes);
    }

    await backClosesThenAsks(stage, ada);
    assert.equal(await ada.evaluate(() => navigator.mediaSession.metadata.title), stage.room);
    await until('Bob hears Ada', () => micOn(bob, 'ada'));
    await ada.evaluate(() => window.actions.togglemicrophone());
    await until("the system's button has muted Ada", async () => (await micOn(bob, 'ada')) === false);
    await ada.locator('[data-control=mic][data-tone=off]').waitFor();
    await ada.evaluate(() => window.actions.hangup());
    await awaitOthers(bob, '');

    await ada.getByRole('button', { name: 'Rejoin' }).waitFor();
    assert.deepEqual([await held(ada), await ada.evaluate(() => history.state?.depth)], [0, undefined]);
    await clickButton(ada, 'Rejoin');
    await ada.locator('[data-control=camera][data-tone=plain][aria-keyshortcuts]').waitFor();
    assert.equal(await micOn(ada, 'ada'), false, 'a muted user returns muted');
  });
});
