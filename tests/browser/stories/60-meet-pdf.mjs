// Pages of a PDF file on the whiteboard, for a participant at another node and for one who joins after the room's node has died.
import assert from 'node:assert/strict';
import { until } from '../lib/check.mjs';
import { lookAt, onThreeNodes, openActivity } from '../lib/meeting.mjs';

const RED = [220, 40, 40];
const BLUE = [40, 40, 220];

/** Has Chromium print one slide for each colour. */
async function slides(stage, colours) {
  const { page } = await stage.open('about:blank');
  const slide = (colour, index) =>
    `<div style="break-before: page"><h1>Übersicht ${index + 1}</h1><p style="height: 400px; background: rgb(${colour})"></div>`;
  await page.setContent(colours.map(slide).join(''));
  return page.pdf({ landscape: true, printBackground: true });
}

async function addPdf(page, name, buffer) {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), page.getByRole('button', { name: 'Add PDF' }).click()]);
  await chooser.setFiles({ name, mimeType: 'application/pdf', buffer });
}

/** Whether a fiftieth of the whiteboard has this colour. */
const shows = (page, colour) =>
  page.locator('.whiteboard canvas.static').evaluate((canvas, wanted) => {
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    let found = 0;
    for (let at = 0; at < data.length; at += 4) found += wanted.every((value, part) => Math.abs(data[at + part] - value) < 12);
    return found > (canvas.width * canvas.height) / 50;
  }, colour);

export default {
  name: 'everyone sees the pages of a PDF file on the whiteboard',
  modes: [null],
  gate: [null],
  run: onThreeNodes(async (stage, { nodes, join, kill }) => {
    const [ada, bob] = [await join('Ada', { mic: '0' }), await join('Bob', { mic: '0' })];
    const foreign = [];
    ada.on(
      'request',
      request => /^http/.test(request.url()) && !nodes.some(({ url }) => request.url().startsWith(url)) && foreign.push(request.url()),
    );
    for (const page of [ada, bob]) {
      await openActivity(page, 'whiteboard');
      await page.locator('.whiteboard canvas.static').waitFor();
    }
    await addPdf(ada, 'notes.pdf', Buffer.from('plain text'));
    await ada.getByText('notes.pdf cannot be opened.').waitFor();
    await addPdf(ada, 'book.pdf', await slides(stage, Array(51).fill(RED)));
    await ada.getByText('book.pdf is too long: PDF files can have up to 50 pages.').waitFor();
    await addPdf(ada, 'slides.pdf', await slides(stage, [RED, BLUE]));
    for (const page of [ada, bob]) await until('the first page is shown', () => shows(page, RED));
    await bob.keyboard.press('Shift+1');
    await until('Bob has the second page', () => shows(bob, BLUE));
    assert.deepEqual(foreign, [], 'the page requests nothing from other hosts');

    await kill();
    const cem = await join('Cem', { mic: '0' });
    await openActivity(cem, 'whiteboard');
    for (const colour of [RED, BLUE]) await until('the late joiner sees both pages', () => shows(cem, colour));
    assert.deepEqual(await lookAt(stage, cem, 'meet-pdf'), []);
  }),
};
