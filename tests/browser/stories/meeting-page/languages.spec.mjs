// The meeting page in Arabic, which is written from the right, and in German; languages are loaded when they are used.
import assert from 'node:assert/strict';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { test } from '../../lib/fixtures.mjs';
import { onThreeNodes } from '../../lib/meeting.mjs';

const loaded = page =>
  page.evaluate(() =>
    performance
      .getEntriesByType('resource')
      .map(({ name }) => /\/assets\/(\w\w)-/.exec(name)?.[1])
      .filter(Boolean),
  );

test('the meeting page changes its language before and during a meeting', ({ stage }) =>
  onThreeNodes(stage, async ({ nodes, join }) => {
    const { page } = await stage.open(`${nodes[2].url}/meet?${new URLSearchParams({ room: stage.room, name: 'Ada', mic: '0', cam: '0' })}`, {
      colorScheme: 'light',
    });
    await page.getByRole('heading', { name: 'Ready to join?' }).waitFor();
    assert.deepEqual(await loaded(page), []);
    const problems = [];
    const check = async what => problems.push(...(await accessibilityProblems(page)).map(fault => `${what}: ${fault}`));

    await page.getByLabel('Language').selectOption('ar');
    await page.getByRole('heading', { name: 'هل أنت مستعد للانضمام؟' }).waitFor();
    assert.equal(await page.evaluate(() => document.documentElement.dir), 'rtl');
    assert.deepEqual(await loaded(page), ['ar']);
    await check('lobby in Arabic');
    await stage.screenshot(page, 'meet-lobby-arabic');
    await page.click('[data-control=join]');
    await page.getByText('أنت وحدك هنا').waitFor();
    await check('meeting in Arabic');
    await stage.screenshot(page, 'meet-arabic');

    await page.click('[data-control=settings]');
    await page.locator('dialog [data-control=language]').selectOption('de');
    await page.getByRole('heading', { name: 'Einstellungen' }).waitFor();
    await page.keyboard.press('Escape');
    await page.getByText('Du bist allein hier').waitFor();
    await page.getByRole('button', { name: 'Mikrofon einschalten' }).waitFor();
    await page.reload();
    await page.getByText('Du bist allein hier').waitFor();
    await join('Bob', { mic: '0' });
    const cem = await join('Cem', { mic: '0' });
    await page.getByText('3 Personen').waitFor();
    await cem.getByText('3 people').waitFor();
    assert.deepEqual(problems, []);
  }));
