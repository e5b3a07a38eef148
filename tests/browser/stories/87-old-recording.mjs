// A recording from a former BigBlueButton server in the player: its chat, its captions, its protection and no download.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { callApi, INTEGRATIONS } from '../lib/applications.mjs';
import { until } from '../lib/check.mjs';
import { lookAt, withMeeting } from '../lib/meeting.mjs';
import { BINARY } from '../lib/node.mjs';

const SETTINGS = ['--set', 'integrations.protect_recordings=true', '--set', 'integrations.hide_downloads=true'];
const WRITE = 'import sys, pathlib, old_recordings as old; old.write_presentation(pathlib.Path(sys.argv[1]), old.record_id_of("maths"), "maths")';

function importLesson(node) {
  const folder = mkdtempSync(path.join(tmpdir(), 'old-recordings-'));
  try {
    execFileSync('python3', ['-c', WRITE, folder], { cwd: path.resolve(import.meta.dirname, '../../python') });
    execFileSync(BINARY, ['recording', 'import', folder, '--application', 'school', '--url', node.url, '--dev']);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function watch(stage, [node]) {
  importLesson(node);
  const [, link] = /<url>(.*?)</.exec(await callApi(node, 'getRecordings', { meetingID: 'maths' }));
  const { page: pupil } = await stage.open(link);
  const chat = pupil.getByRole('region', { name: 'Chat' });
  await chat.getByRole('button', { name: /Pupil <b>.*See https:/ }).click();
  await until('the video plays from the message', () => pupil.locator('video').evaluate(video => video.currentTime > 5 && video.videoWidth === 1600));
  await pupil.locator('video').evaluate(video => {
    video.pause();
    video.currentTime = 2.5;
    video.textTracks[0].mode = 'showing';
  });
  await until('the captions are shown', () => pupil.locator('video').evaluate(video => video.textTracks[0].activeCues?.[0]?.text === 'Guten Morgen'));
  await chat.locator('[aria-current]', { hasText: 'Page 12 & 13' }).waitFor();
  assert.equal(await pupil.locator('a[download]').count(), 0);
  assert.equal(await pupil.locator('video').getAttribute('controlslist'), 'nodownload');
  assert.deepEqual(await lookAt(stage, pupil, 'old-recording'), []);
  await pupil.reload();
  await chat.waitFor();

  for (const passedOn of [link, pupil.url()]) {
    const { page: friend } = await stage.open(passedOn);
    await friend.getByText('This recording is protected.').waitFor();
    assert.equal(await friend.locator('video').count(), 0);
  }
}

export default {
  name: 'an imported recording plays with its chat, only for the pupil who opened it',
  modes: [null],
  run: stage => withMeeting(stage, ['one'], [...INTEGRATIONS, ...SETTINGS], nodes => watch(stage, nodes)),
};
