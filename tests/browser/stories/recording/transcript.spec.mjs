// The transcript in the player: missing parts, their repetition, search, subtitles and a download.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { download, lookAt } from '../../lib/meeting.mjs';
import { whileAdaReads } from '../../lib/transcription.mjs';

const MARKUP = '<b>Café</b> & صباح الخير';

test('a transcribed meeting has a player with subtitles and a text that seeks', ({ stage }) =>
  whileAdaReads(stage, ['one'], async ({ nodes, endpoint, ada, bob, captioned }) => {
    await ada.click('[data-control=record]');
    await ada.check('[name=share]');
    await ada.click('[data-control=start-recording]');
    const [path, id] = await until('the link', () => bob.evaluate(() => /\/r\/(EG_\w+)\/[\w-]+/.exec(sessionStorage.getItem('starling.recordings'))));
    for (const text of ['One.', 'Two.', 'Three.']) await captioned(ada, text);
    endpoint.answer = 400;
    const operate = verb =>
      fetch(`${nodes[0].url}/admin/api/v1/recordings/${id}/${verb}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' });
    await operate('stop');
    await bob.goto('about:blank');
    await ada.goto(nodes[0].url + path);
    await ada.getByText('Parts of the transcript are missing').waitFor({ timeout: 200_000 });
    await ada.getByText('the transcription service failed').first().waitFor();
    assert.deepEqual(await lookAt(stage, ada, 'transcript-missing'), []);

    endpoint.answer = `Good morning, everybody. Can you see my screen? ${MARKUP}`;
    assert.equal((await operate('transcribe')).status, 200);
    await ada.reload();
    await ada.getByRole('searchbox').fill('CAFE');
    await ada.getByText('Good morning').waitFor({ state: 'detached' });
    await ada.getByText('<b>Café</b>').last().click();
    const subtitle = video => {
      video.pause();
      return video.currentTime > 2 && video.textTracks[0].activeCues[0]?.getCueAsHTML().textContent.includes('<b>Café</b>');
    };
    await until('the subtitle of that line', () => ada.locator('video').evaluate(subtitle));
    await ada.getByRole('searchbox').fill('');
    assert.deepEqual(await lookAt(stage, ada, 'transcript'), []);
    assert.match(String(await download(ada, () => ada.getByRole('link', { name: 'as TXT' }).click())), /^\[00:00:0\d\] Bob: Good/);
  }));
