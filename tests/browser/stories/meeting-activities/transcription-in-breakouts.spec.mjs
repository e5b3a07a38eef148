// A host's choice of the spoken language, captions in a breakout room, and a failing endpoint.
import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';
import { awaitRoom, lookAt, openActivity } from '../../lib/meeting.mjs';
import { whileAdaReads } from '../../lib/transcription.mjs';

test('a transcribed meeting keeps its language in breakout rooms, and shows a failure', ({ stage }) =>
  whileAdaReads(stage, ['one'], async ({ endpoint, ada, bob, captioned }) => {
    await ada.click('[data-control=settings]');
    await ada.getByLabel('Spoken language').selectOption({ label: 'German' });
    assert.deepEqual(await lookAt(stage, ada, 'spoken-language'), []);
    await ada.keyboard.press('Escape');
    await bob.click('[data-control=captions]');
    await openActivity(ada, 'breakouts');
    await ada.getByLabel('Room for Bob').selectOption('1');
    await ada.click('[data-control=breakouts-open]');
    await awaitRoom(bob, `${stage.room}/breakout-1`);
    await captioned(bob, 'Only for the group.');
    assert.equal(endpoint.languages.at(-1), 'de');
    assert.equal(await ada.getByText('Only for the group.').count(), 0);
    assert.deepEqual(await lookAt(stage, bob, 'transcribed'), []);
    endpoint.answer = 401;
    await bob.getByText('Captions are unavailable').waitFor();
  }));
