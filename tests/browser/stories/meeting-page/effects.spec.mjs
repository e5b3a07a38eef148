// Background effects and noise suppression, as another participant sees and hears them.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { Browser, WEBGL } from '../../lib/browser.mjs';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { voiceFile } from '../../lib/voice.mjs';
import { clickButton, onThreeNodes, pickFile } from '../../lib/meeting.mjs';

/** Colour at the lower edge of a participant's video, and its sharpest edge: the largest difference between neighbouring pixels. */
const look = (page, identity) =>
  page.evaluate(who => {
    const video = document.querySelector(`[data-tile="camera:${who}"] video`);
    if (!video?.videoWidth) return null;
    const canvas = new OffscreenCanvas(320, 180);
    const context = canvas.getContext('2d', { willReadFrequently: true });
    context.drawImage(video, 0, 0, 320, 180);
    const { data } = context.getImageData(0, 0, 320, 180);
    let edge = 0;
    for (let at = 4; at < data.length; at += 4) if ((at / 4) % 320) edge = Math.max(edge, Math.abs(data[at + 1] - data[at - 3]));
    const [red, green, blue] = context.getImageData(160, 160, 1, 1).data;
    return { red, green, blue, edge };
  }, identity);

/** Sound of a participant's microphone over four seconds: its quiet and its loud tenths of a second. */
const listen = (page, identity) =>
  page.evaluate(async who => {
    const { mediaStreamTrack } = window.starling.room.remoteParticipants.get(who).getTrackPublication('microphone').track;
    const context = new AudioContext();
    const analyser = new AnalyserNode(context, { fftSize: 4096 });
    context.createMediaStreamSource(new MediaStream([mediaStreamTrack])).connect(analyser);
    const samples = new Float32Array(4096);
    const levels = [];
    for (let count = 0; count < 40; count += 1) {
      await new Promise(resolve => setTimeout(resolve, 100));
      analyser.getFloatTimeDomainData(samples);
      levels.push(Math.sqrt(samples.reduce((sum, sample) => sum + sample * sample, 0) / samples.length));
    }
    await context.close();
    levels.sort((a, b) => a - b);
    return { quiet: levels[8], loud: levels[32] };
  }, identity);

test('others see the chosen background and hear a voice without noise', ({ stage }) =>
  onThreeNodes(stage, async ({ nodes, join }) => {
    const folder = mkdtempSync(path.join(tmpdir(), 'starling-voice-'));
    writeFileSync(path.join(folder, 'voice.wav'), voiceFile());
    const browser = await Browser.open([...WEBGL, `--use-file-for-fake-audio-capture=${path.join(folder, 'voice.wav')}`]);
    try {
      const bob = await join('Bob', { mic: '0' });
      const { page: ada, context } = await browser.page(
        `${nodes[2].url}/meet?${new URLSearchParams({ token: stage.token('ada', { name: 'Ada' }) })}`,
        {
          viewport: { width: 1280, height: 900 },
          colorScheme: 'light',
        },
      );
      const foreign = [];
      const effectFiles = [];
      context.on('request', request => {
        const { protocol, host, pathname } = new URL(request.url());
        if (protocol.startsWith('http') && host !== nodes[2].http()) foreign.push(request.url());
        if (/\.(wasm|tflite)$/.test(pathname)) effectFiles.push(pathname);
      });
      const problems = [];
      const check = async what => problems.push(...(await accessibilityProblems(ada)).map(fault => `${what}: ${fault}`));

      // The emulated WebGL is too slow for the effect. A user who selects it again keeps it.
      await ada.evaluate(() => localStorage.setItem('starling.background.slow', 'accepted'));
      await ada.reload();
      await ada.locator('.preview.playing').waitFor();
      assert.deepEqual(effectFiles, [], 'the page loads effects only when they are used');
      await ada.locator('[data-control=join]').click();
      const plain = await until('Bob sees the plain camera', async () => {
        const seen = await look(bob, 'ada');
        return seen && seen.green > 80 && seen.edge > 60 && seen;
      });

      await ada.locator('[data-control=settings]').click();
      await check('settings');
      await stage.screenshot(ada, 'meet-background');
      await ada.getByRole('radio', { name: 'Blur' }).check();
      await until('Bob sees a blurred background', async () => (await look(bob, 'ada'))?.edge < plain.edge / 2);
      await ada.getByRole('radio', { name: 'Lake' }).check();
      const seenColours = [];
      const showsOnlyPictures = () => assert.ok(!seenColours.includes('green'), 'the real background is not sent before the effect works');
      const isLake = async () => {
        const seen = await look(bob, 'ada');
        if (seen) seenColours.push(seen.green > 1.5 * seen.blue ? 'green' : 'other');
        return seen?.blue > seen?.green && seen?.blue > 90;
      };
      await until('Bob sees the lake', isLake);

      const upload = (...file) => pickFile(ada, () => clickButton(ada, 'Upload a background image'), ...file);
      await upload('notes.png', 'image/png', 'not a picture');
      await ada.getByText("Couldn't open notes.png.").waitFor();
      const red = await ada.evaluate(() => {
        const canvas = document.createElement('canvas');
        canvas.getContext('2d').fillStyle = '#d01010';
        canvas.getContext('2d').fillRect(0, 0, 300, 150);
        return canvas.toDataURL().split(',')[1];
      });
      await upload('red.png', 'image/png', Buffer.from(red, 'base64'));
      await until("Bob sees Ada's own picture", async () => (await look(bob, 'ada'))?.red > 150);
      const cem = await join('Cem', { mic: '0' });
      await until('a late joiner sees it too', async () => (await look(cem, 'ada'))?.red > 150);
      await cem.close();
      await ada.getByRole('radio', { name: 'Lake' }).check();
      await until('Bob sees the lake again', isLake);

      const noisy = await until('Bob hears Ada', async () => {
        const heard = await listen(bob, 'ada');
        return heard.loud > 0.02 && heard;
      });
      await ada.getByRole('switch', { name: 'Noise suppression' }).check();
      await until('Bob hears Ada without the noise', async () => {
        const heard = await listen(bob, 'ada');
        return heard.loud > noisy.loud / 3 && heard.quiet < noisy.quiet / 3;
      });
      await ada.keyboard.press('Escape');

      seenColours.length = 0;
      await ada.keyboard.press('Control+e');
      await until('Ada has no camera', async () => !(await ada.locator('[data-tile="camera:ada"].playing').count()));
      await ada.keyboard.press('Control+e');
      await until('Bob sees the lake after a pause of the camera', isLake);
      showsOnlyPictures();

      // The choice outlives a reload, and nobody sees the real background meanwhile.
      await ada.reload();
      await until('Ada has left', () => bob.evaluate(() => !document.querySelector('[data-tile="camera:ada"]')));
      seenColours.length = 0;
      await until('Bob sees the lake after a reload', isLake);
      showsOnlyPictures();
      assert.deepEqual(foreign, [], 'the page requests nothing from other hosts');
      assert.deepEqual(problems, []);
    } finally {
      await browser.close();
      rmSync(folder, { recursive: true, force: true });
    }
  }));
