// A recording from a former BigBlueButton server in the player: its chat, its captions, its protection and no download. One that begins
// in black opens on a later picture.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { callApi, INTEGRATIONS } from '../../lib/applications.mjs';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { lookAt, withMeeting } from '../../lib/meeting.mjs';
import { needProgram } from '../../lib/needs.mjs';
import { BINARY } from '../../lib/node.mjs';
import { awaitPoster } from '../../lib/poster.mjs';

const SETTINGS = ['--set', 'integrations.protect_recordings=true', '--set', 'integrations.hide_downloads=true'];
const WRITE = `
import sys, pathlib, integrations.old_recordings as old
folder = pathlib.Path(sys.argv[1])
old.write_presentation(folder, old.record_id_of("maths"), "maths")
video = old.write_video(folder, old.record_id_of("art"), "art")
late = f"color=orange:640x360:5,drawbox=c=black:t=fill:enable='lt(t,{old.SECONDS * 0.6})'"
old.ffmpeg(video, late, options=f"-t {old.SECONDS} -preset ultrafast -g 5 -pix_fmt yuv420p -movflags +faststart -f mp4")
`;

function importLessons(node) {
  const folder = mkdtempSync(path.join(tmpdir(), 'old-recordings-'));
  try {
    execFileSync('python3', ['-c', WRITE, folder], { cwd: path.resolve(import.meta.dirname, '../../../python') });
    execFileSync(BINARY, ['recording', 'import', folder, '--application', 'school', '--url', node.url, '--dev']);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const linkOf = async (node, meetingID) => /<url>(.*?)</.exec(await callApi(node, 'getRecordings', { meetingID }))[1];

async function watch(stage, [node]) {
  importLessons(node);
  const { page: painter } = await stage.open(await linkOf(node, 'art'));
  await awaitPoster(stage, painter, 'poster-after-black', ([red, green, blue]) => red > 200 && green > 120 && blue < 60);

  const link = await linkOf(node, 'maths');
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

test.beforeEach(() => needProgram('ffmpeg'));

test('an imported recording plays with its chat, only for the pupil who opened it', ({ stage }) =>
  withMeeting(stage, ['one'], [...INTEGRATIONS, ...SETTINGS], nodes => watch(stage, nodes)));
