// Emulated WebGL on a slowed-down processor is too slow for background effects.
import assert from 'node:assert/strict';
import { Browser, WEBGL } from '../../lib/browser.mjs';
import { test } from '../../lib/fixtures.mjs';

test('a background that is too slow is turned off together with the camera', async ({ stage }) => {
  const browser = await Browser.open(WEBGL);
  try {
    const { page, context } = await browser.page(`${stage.node.url}/meet`);
    await page.locator('.preview.playing').waitFor();
    await (await context.newCDPSession(page)).send('Emulation.setCPUThrottlingRate', { rate: 2 });
    await page.getByRole('radio', { name: 'Blur' }).check();
    await page.getByText('this device is too slow for background effects').waitFor({ timeout: 200_000 });
    await page.getByRole('button', { name: 'Turn on camera' }).waitFor();
    assert.ok(await page.getByRole('radio', { name: 'None' }).isChecked());
  } finally {
    await browser.close();
  }
});
