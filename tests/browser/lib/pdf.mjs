// PDF files for the meeting page.
import { until } from './check.mjs';
import { openActivity, pickFile } from './meeting.mjs';

export const RED = [220, 40, 40];
export const GREEN = [40, 180, 60];
export const BLUE = [40, 40, 220];

/** Has Chromium print one slide for each colour. */
export async function slides(page, colours) {
  const printer = await page.context().browser().newPage();
  const slide = (colour, index) =>
    `<div style="break-before: page"><h1>Übersicht ${index + 1}</h1><p style="height: 400px; background: rgb(${colour})"></div>`;
  await printer.setContent(colours.map(slide).join(''));
  return printer.pdf({ landscape: true, printBackground: true }).finally(() => printer.close());
}

export async function presentPdf(page, colours) {
  await pickFile(page, () => openActivity(page, 'present'), 'slides.pdf', 'application/pdf', await slides(page, colours));
  await page.locator('.slide canvas').waitFor();
}

/** Runs in a page: the share of a canvas or video that has a colour. */
export function shareOfColour([selector, colour, tolerance]) {
  const source = document.querySelector(selector);
  const [width, height] = [source?.videoWidth ?? source?.width, source?.videoHeight ?? source?.height];
  if (!width) return 0;
  const context = Object.assign(document.createElement('canvas'), { width, height }).getContext('2d');
  context.drawImage(source, 0, 0);
  const { data } = context.getImageData(0, 0, width, height);
  let found = 0;
  for (let at = 0; at < data.length; at += 4) found += colour.every((value, part) => Math.abs(data[at + part] - value) < tolerance);
  return found / (width * height);
}

/** Waits until the shared screen has a colour, in a fiftieth of its picture or in `share`. */
export const awaitSlide = (page, colour, share = 1 / 50) =>
  until(`the shared screen shows ${colour}`, async () => (await page.evaluate(shareOfColour, ['.tile[data-kind=screen] video', colour, 45])) > share);

/** Draws a line across an element, at a part of its height. */
export async function drawAcross(page, selector, height = 0.5) {
  const box = await page.locator(selector).boundingBox();
  await page.mouse.move(box.x + box.width * 0.35, box.y + box.height * height);
  await page.mouse.down();
  await page.mouse.move(box.x + box.width * 0.7, box.y + box.height * height, { steps: 8 });
  await page.mouse.up();
}
