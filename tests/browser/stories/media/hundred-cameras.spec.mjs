// livekit-client with its defaults subscribes to every track, and its offers grow by 6 kB for each person.
import assert from 'node:assert/strict';
import { watchClass } from '../../lib/cameras.mjs';
import { PATIENCE_MS, until } from '../../lib/check.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';

const PEOPLE = 100;

/** Decoded frames by identity. */
const decoded = async me => {
  const cameras = (await me.stats()).inbound.filter(stream => stream.kind === 'video' && stream.identity);
  return Object.fromEntries(cameras.map(stream => [stream.identity, stream.framesDecoded ?? 0]));
};

forEachMode(CONNECTION_MODES, () => {
  test('a viewer with the defaults of the SDK sees 100 cameras, also after a move and a killed host', { tag: '@timed' }, async ({ stage }) => {
    await watchClass(stage.room, { people: PEOPLE, microphones: PEOPLE }, async node => {
      const viewer = await stage.join('viewer', { url: node.ws });
      const sid = await viewer.do(me => me.room.localParticipant.sid);
      return async when => {
        const before = await viewer.do(decoded);
        const moving = async () => Object.entries(await viewer.do(decoded)).filter(([identity, frames]) => frames > (before[identity] ?? 0) + 10);
        await until(`all cameras move ${when}`, async () => (await moving()).length === PEOPLE, PATIENCE_MS, 1_000);
        assert.equal(await viewer.do(me => me.room.localParticipant.sid), sid);
      };
    });
  });
});
