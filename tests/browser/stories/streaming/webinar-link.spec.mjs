// A viewer opens a prepared webinar's watch link early, and sees each of its streams, although the page's node dies in between.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { awaitMembers, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, confirmed, followLink, inMeeting, logIn, newMeeting, openActivity, WITH_LOGIN } from '../../lib/meeting.mjs';
import { needProgram } from '../../lib/needs.mjs';

test.beforeEach(() => needProgram('ffmpeg'));

test('the watch link of a webinar exists beforehand and stays the same', ({ stage }) =>
  withCluster(['one', 'two', 'three'], WITH_LOGIN, async nodes => {
    await awaitMembers(nodes);
    const { page: ada } = await stage.open(`${nodes[0].url}/meet`);
    await logIn(ada);
    await newMeeting(ada, 'Open day');
    for (const label of ['Webinar', 'Set a date']) await ada.getByLabel(label).check();
    await ada.click('[data-control=save-meeting]');
    const watchLink = await ada.getByLabel('Link for viewers').inputValue();
    const link = await ada.locator('.start-link').textContent();

    const { page: viewer } = await stage.open('about:blank');
    await Promise.all([viewer.waitForResponse(/stream\/nodes/), viewer.goto(nodes[2].url + new URL(watchLink).pathname)]);
    await viewer.getByRole('heading', { name: 'Open day' }).waitFor();
    await viewer.getByText('The stream has not started yet. Scheduled for').waitFor();
    process.kill(nodes[2].pid, 'SIGKILL');

    await followLink(ada, link, 'Ada');
    await inMeeting(ada);
    await ada.click('[data-control=mic]');
    for (let stream = 0; stream < 2; stream++) {
      await openActivity(ada, 'live');
      await ada.click('[data-control=start-stream]');
      assert.equal(await ada.getByLabel('Link for viewers').inputValue(), watchLink);
      await viewer.locator('[data-stream=live]').waitFor();
      await until('the viewer has sound', () => viewer.locator('video').evaluate(video => video.webkitAudioDecodedByteCount > 0));
      await confirmed(ada, 'stop-stream');
      await viewer.locator('[data-stream=ended]').waitFor();
    }
    await ada.click('[data-control=invite]');
    await clickButton(ada, 'Revoke all links');
    await ada.locator('dialog .primary.danger').click();
    await viewer.locator('[data-stream=gone]').waitFor();
  }));
