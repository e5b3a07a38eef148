// A publisher and its subscriber go through a track after another, as in a day of screen shares and changed devices.
import assert from 'node:assert/strict';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const PUBLICATIONS = Number(process.env.STARLING_PUBLICATIONS ?? 2_000);
const BATCH = 100;
/** Growth of the node after the first batch, in which it warms up. */
const GROWTH_MAX_BYTES = 10_000_000;

async function publishInTurn(me, count) {
  const { localParticipant } = me.room;
  me.sound ??= me.tone();
  for (let number = 0; number < count; number++) {
    const { track } = await localParticipant.publishTrack(me.sound.clone());
    await localParticipant.unpublishTrack(track);
  }
}

test.use({ ownNode: [] });
test.slow();

forEachMode(CONNECTION_MODES, () => {
  test('a session survives 2,000 publications with bounded memory', async ({ stage }) => {
    const [ada, bob] = [await stage.join('ada'), await stage.join('bob')];
    const sids = () => Promise.all([ada, bob].map(each => each.do(me => me.room.localParticipant.sid)));
    const before = await sids();

    const sizes = [];
    for (let done = 0; done < PUBLICATIONS; done += BATCH) {
      await ada.do(publishInTurn, BATCH);
      sizes.push(stage.node.resources().rss);
    }

    await ada.do(me => me.publishTone());
    await bob.hears('ada');
    assert.deepEqual(await sids(), before);
    const growth = sizes.at(-1) - sizes[0];
    console.log(`the node grew by ${Math.round(growth / 1_000)} kB`);
    assert.ok(growth < GROWTH_MAX_BYTES, `resident bytes after each batch: ${sizes}`);
  });
});
