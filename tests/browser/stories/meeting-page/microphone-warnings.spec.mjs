// The page and the microphone: the browser's question, a refusal, speech while muted, a dead microphone, and the tests in Settings.
import assert from 'node:assert/strict';
import { sleep, until } from '../../lib/check.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { clickButton, clickControl, inMeeting, inspect, joinMeeting, micOn, SCREENS } from '../../lib/meeting.mjs';
import { hears, inbound } from '../../lib/received.mjs';

/** Runs in a page: the browser asks for the devices until `window.deny()`. */
function undecided() {
  const denied = new Promise(resolve => (window.deny = resolve));
  navigator.permissions.query = async () => Object.assign(new EventTarget(), { state: 'prompt' });
  navigator.mediaDevices.getUserMedia = () => denied.then(() => Promise.reject(new DOMException('denied', 'NotAllowedError')));
}

/** Runs in a page: the microphone is a tone, whose loudness is `window.voice.gain`. */
function toneMicrophone() {
  const context = new AudioContext();
  const tone = new OscillatorNode(context, { frequency: 300 });
  window.voice = tone.connect(new GainNode(context, { gain: 0 }));
  tone.start();
  navigator.mediaDevices.getUserMedia = async () => window.voice.connect(new MediaStreamAudioDestinationNode(context)).stream;
}

const MEASURE_MS = 1000;

const energy = async page => (await inbound(page, 'Ada', 'microphone')).totalAudioEnergy;
const speak = (page, gain) => page.evaluate(value => (window.voice.gain.value = value), gain);

async function lobby(stage, viewport) {
  const { page } = await stage.open(`${stage.node.url}/meet?room=${stage.room}`, { viewport, init: undecided });
  await page.locator('.preview-state', { hasText: 'Allow access to your camera and microphone when your browser asks.' }).waitFor();
  await page.evaluate(() => window.deny());
  await page.locator('.preview-state', { hasText: 'You can still join.' }).waitFor();
  const join = await page.locator('[data-control=join]').boundingBox();
  assert.ok(join.y + join.height <= viewport.height, `Join is on the screen: ${JSON.stringify(join)}`);
  await inspect(stage, page, 'devices-denied');
  await page.close();
}

forEachMode(Object.keys(SCREENS), () => {
  test('the page warns about speech while muted and a silent microphone, and sends nothing for it', async ({ stage }) => {
    // The part of a small phone's screen that the browser leaves.
    await lobby(stage, stage.mode === 'phone' ? { width: 360, height: 600 } : SCREENS.desktop);
    const bob = await joinMeeting(stage, stage.node, 'Bob', { mic: '0' });
    const ada = await joinMeeting(stage, stage.node, 'Ada', { viewport: SCREENS[stage.mode], init: toneMicrophone });
    await inMeeting(ada);
    await ada.getByText("Your microphone isn't picking up any sound.").waitFor();
    await inspect(stage, ada, 'microphone-silent');
    await speak(ada, 0.3);
    await ada.locator('[data-card=silent]').waitFor({ state: 'detached' });
    await hears(bob, 'Ada');

    await speak(ada, 0);
    await ada.click('[data-control=mic]');
    await until('Ada is muted', async () => (await micOn(bob, 'ada')) === false);
    const before = await until('the last sound has played', async () => {
      const earlier = await energy(bob);
      await sleep(MEASURE_MS);
      return (await energy(bob)) - earlier < 1e-6 && earlier;
    });
    await speak(ada, 0.3);
    await ada.getByText("You're muted. Nobody can hear you.").waitFor();
    await inspect(stage, ada, 'microphone-muted');

    await clickControl(ada, 'settings');
    await clickButton(ada, 'Test microphone');
    await until('the level moves', async () => Number(await ada.getByRole('meter').getAttribute('aria-valuenow')) > 0);
    await ada.getByRole('button', { name: 'Playing back…' }).waitFor();
    await clickButton(ada, 'Test speaker');
    await inspect(stage, ada, 'settings-tests');
    await ada.keyboard.press('Escape');
    const leaked = (await energy(bob)) - before;
    assert.ok(leaked < 0.001, `Bob has heard nothing of a muted Ada: ${leaked}`);
    assert.equal(await ada.locator('.toast[data-kind=error]').count(), 0);

    await ada.locator('[data-card=muted] .primary').click();
    await hears(bob, 'Ada');
  });
});
