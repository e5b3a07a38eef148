import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('two participants meet over ICE-TCP alone', async ({ stage }) => {
    const policy = { only: 'tcp' };
    const [ada, bob] = await Promise.all([stage.join('ada', { policy }), stage.join('bob', { policy })]);
    await ada.do(async me => {
      await me.publishTone(440, 0.3);
      await me.publishCamera();
    });
    await bob.decodes('ada', 'camera', 20);
    await bob.hears('ada');
    for (const participant of [ada, bob]) {
      const { paths } = await participant.do(me => me.stats());
      assert.ok(paths.length && paths.every(path => path.protocol === 'tcp'), JSON.stringify(paths));
    }
  });
});
