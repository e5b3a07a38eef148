// The host ends a meeting while a group is still at work, saves that work, and finds the whiteboard and the chat's file afterwards.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import {
  attachFile,
  clickButton,
  download,
  followLink,
  inMeeting,
  logIn,
  lookAt,
  newMeeting,
  openActivity,
  WITH_LOGIN,
  withMeeting,
} from '../../lib/meeting.mjs';

async function drawRectangle(page) {
  await openActivity(page, 'whiteboard');
  await page.waitForFunction(() => document.activeElement?.closest('.excalidraw'));
  await page.keyboard.press('r');
  const { x, y, width, height } = await page.locator('.whiteboard canvas.interactive').boundingBox();
  await page.mouse.move(x + width * 0.4, y + height * 0.4);
  await page.mouse.down();
  await page.mouse.move(x + width * 0.7, y + height * 0.6, { steps: 5 });
  await page.mouse.up();
}

async function askToEnd(page) {
  await page.click('[data-control=people]');
  await clickButton(page, 'End for everyone');
}

test('ending a meeting offers the work of open breakout rooms, and keeps the whiteboard and chat files', ({ stage }) =>
  withMeeting(stage, ['one'], WITH_LOGIN, async ([node]) => {
    const { page: ada } = await stage.open(`${node.url}/meet`);
    await logIn(ada);
    await newMeeting(ada, 'Workshop');
    await ada.getByLabel('Use a waiting room').uncheck();
    await ada.click('[data-control=save-meeting]');
    const link = node.url + new URL(await ada.locator('.start-link').textContent()).pathname;
    await followLink(ada, link, 'Ada');
    await inMeeting(ada);

    const { page: bob } = await stage.open('about:blank');
    await followLink(bob, link, 'Bob');
    await inMeeting(bob);
    await bob.click('[data-control=chat]');
    await attachFile(bob, 'plan.txt', 'text/plain', '42');
    await bob.locator('a.chat-file').waitFor();
    await Promise.all([ada.getByText('Bob is drawing on the whiteboard').waitFor(), drawRectangle(bob)]);

    await openActivity(ada, 'breakouts');
    await ada.getByLabel('Room for Bob').selectOption('1');
    await ada.click('[data-control=breakouts-open]');
    await bob.locator('[data-control=ask-for-help]').waitFor();
    await openActivity(bob, 'notes');
    const stored = bob.waitForResponse(response => response.url().endsWith('documents/update') && response.ok());
    await bob.fill('.notes-text', 'Our result');
    await stored;

    await askToEnd(ada);
    const problems = await lookAt(stage, ada, 'end-with-open-rooms');
    await clickButton(ada, 'Close breakout rooms and save their work');
    assert.match(String(await download(ada, () => clickButton(ada, 'Save notes'))), /Our result/);
    await ada.keyboard.press('Escape');
    await clickButton(ada, 'End for everyone');
    await clickButton(ada.getByRole('dialog'), 'End for everyone');
    await bob.getByRole('heading', { name: 'The meeting has ended' }).waitFor();

    await ada.goto(`${node.url}/meet`);
    await ada.getByRole('link', { name: 'Open' }).click();
    await until('the whiteboard has its drawing', () => ada.getByRole('img', { name: 'Whiteboard' }).evaluate(image => image.naturalWidth > 200));
    assert.equal(String(await download(ada, () => ada.getByRole('link', { name: 'plan.txt' }).click())), '42');
    await ada.getByText('Our result').waitFor();
    assert.deepEqual([...problems, ...(await lookAt(stage, ada, 'past-whiteboard'))], []);
  }));
