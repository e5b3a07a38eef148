import { test } from '../../lib/fixtures.mjs';
import { meetByUrl } from '../../lib/meet.mjs';

const NAMES = ['Ada Lovelace', 'Bob Moran', 'Chen Wei', 'Dunja Rihtman', 'Emeka Obi', 'Freya Lund'];

test('six participants meet on the meeting page', { tag: '@timed' }, async ({ stage }) => {
  const pages = await meetByUrl(stage, NAMES);
  await stage.screenshot(pages[0], 'meet-six');
  await pages[1].setViewportSize({ width: 390, height: 844 });
  await stage.screenshot(pages[1], 'meet-six-phone');
});
