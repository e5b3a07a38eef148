// Captions by the operator's endpoint, in browsers that recognise no speech themselves.
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { killHost, ROOM_MODES } from '../../lib/meeting.mjs';
import { whileAdaReads } from '../../lib/transcription.mjs';

const NAMES = ['one', 'two', 'three'];
const MARKUP = '<b>Café</b> & صباح الخير';

forEachMode(ROOM_MODES, mode => {
  const tag = mode === 'whole room' ? '@gate' : [];

  test('a transcribed meeting has captions, also after the death of its host', { tag }, ({ stage }) =>
    whileAdaReads(stage, NAMES, async ({ nodes, ada, bob, captioned }) => {
      await captioned(ada, MARKUP);
      await bob.click('[data-control=captions]');
      await killHost(nodes, NAMES, stage.room);
      await Promise.all([ada, bob].map(page => captioned(page, 'The host has died.')));
      for (const page of [ada, bob]) await page.click('[data-control=captions]');
      await bob.locator('.transcribed').waitFor({ state: 'detached' });
    }),
  );
});
