import { meetStory } from '../lib/meet.mjs';

const NAMES = ['Ada Lovelace', 'Bob Moran', 'Chen Wei', 'Dunja Rihtman', 'Emeka Obi', 'Freya Lund'];

const story = meetStory('six participants meet on the meeting page', NAMES, async (pages, stage) => {
  await stage.screenshot(pages[0], 'meet-six');
  await pages[1].setViewportSize({ width: 390, height: 844 });
  await stage.screenshot(pages[1], 'meet-six-phone');
});

export default { ...story, alone: true };
