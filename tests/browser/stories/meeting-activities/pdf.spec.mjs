// A PDF file on the whiteboard and as a presentation, for a participant at another node and for one who joins after the room's node has died.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, lookAt, onThreeNodes, openActivity, pickFile } from '../../lib/meeting.mjs';
import { awaitSlide, BLUE, drawAcross, GREEN, presentPdf, RED, shareOfColour, slides } from '../../lib/pdf.mjs';

const addPdf = (page, name, content) => pickFile(page, () => clickButton(page, 'Add document'), name, 'application/pdf', content);

/** Whether a fiftieth of the whiteboard has this colour. */
const shows = async (page, colour) => (await page.evaluate(shareOfColour, ['.whiteboard canvas.static', colour, 12])) > 1 / 50;

test('everyone sees a PDF file, on the whiteboard and presented', ({ stage }) =>
  onThreeNodes(stage, async ({ nodes, join, kill }) => {
    const [ada, bob] = [await join('Ada', { mic: '0', colorScheme: 'dark' }), await join('Bob', { mic: '0' })];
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
    await ada.getByText("Couldn't open notes.pdf.").waitFor();
    await addPdf(ada, 'book.pdf', await slides(ada, Array(51).fill(RED)));
    await ada.getByText('book.pdf is too long. The whiteboard takes PDFs of up to 50 pages.').waitFor();
    await addPdf(ada, 'slides.pdf', await slides(ada, [RED, BLUE]));
    for (const page of [ada, bob]) await until('the first page is shown', () => shows(page, RED));
    await bob.keyboard.press('Shift+1');
    await until('Bob has the second page', () => shows(bob, BLUE));
    assert.equal(
      await ada.locator('.whiteboard canvas.static').evaluate(canvas => getComputedStyle(canvas).filter),
      'none',
      'the dark theme keeps the pen black',
    );

    for (const page of [ada, bob]) await clickButton(page, 'Close whiteboard');
    await presentPdf(ada, [BLUE, GREEN]);
    await awaitSlide(bob, BLUE);
    await ada.keyboard.press('PageDown');
    await awaitSlide(bob, GREEN);
    await drawAcross(ada, '.slide canvas');
    await awaitSlide(bob, RED, 0.0003);
    assert.deepEqual(foreign, [], 'the page requests nothing from other hosts');

    await kill();
    const cem = await join('Cem', { mic: '0' });
    await awaitSlide(cem, GREEN);
    await awaitSlide(cem, RED, 0.0003);
    await clickButton(ada, 'Previous slide');
    await awaitSlide(cem, BLUE);
    await clickButton(ada, 'Stop presenting');
    await cem.locator('.tile[data-kind=screen]').waitFor({ state: 'detached' });
    await openActivity(cem, 'whiteboard');
    for (const colour of [RED, BLUE]) await until('the late joiner sees both pages', () => shows(cem, colour));
    assert.deepEqual(await lookAt(stage, cem, 'meet-pdf'), []);
  }));
