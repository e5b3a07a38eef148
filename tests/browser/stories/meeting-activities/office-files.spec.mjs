// A PowerPoint file from an application, from the presenter's device and on the whiteboard, and the advice of a node without LibreOffice.
import assert from 'node:assert/strict';
import { callApi, INTEGRATIONS, signedUrl } from '../../lib/applications.mjs';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { clickButton, inMeeting, openActivity, pickFile } from '../../lib/meeting.mjs';
import { Node } from '../../lib/node.mjs';
import { PPTX, powerPoint } from '../../lib/office.mjs';
import { awaitSlide, BLUE, GREEN, RED, shareOfColour } from '../../lib/pdf.mjs';

const present = (page, name, content) => pickFile(page, () => openActivity(page, 'present'), name, PPTX, content);

async function join(stage, node, fullName, role) {
  const { page } = await stage.open(signedUrl(node, 'join', { meetingID: 'maths', fullName, role }));
  await page.click('[data-control=join]');
  await inMeeting(page);
  return page;
}

async function withLibreOffice(stage, node, own) {
  const ada = await join(stage, node, 'Ada', 'MODERATOR');
  const bob = await join(stage, node, 'Bob', 'VIEWER');
  await awaitSlide(bob, BLUE);
  await stage.screenshot(ada, 'office-presenter');

  await present(ada, 'damaged.pptx', own.subarray(0, 2000));
  await ada.getByText("Couldn't load damaged.pptx: the document is damaged, or has a password; export it as PDF").waitFor();
  await present(ada, 'own.pptx', own);
  await awaitSlide(bob, RED);
  await Promise.all([ada.waitForResponse(response => response.request().postData()?.includes('"page":2')), clickButton(ada, 'Next slide')]);
  await ada.reload();
  await ada.getByText('2 of 2').waitFor();
  await awaitSlide(bob, GREEN);

  for (const page of [ada, bob]) await openActivity(page, 'whiteboard');
  await pickFile(ada, () => clickButton(ada, 'Add document'), 'own.pptx', PPTX, own);
  await until('the whiteboard has the first slide', async () => (await bob.evaluate(shareOfColour, ['.whiteboard canvas.static', RED, 12])) > 1 / 50);
}

async function withoutLibreOffice(stage, node, own) {
  const ada = await join(stage, node, 'Ada', 'MODERATOR');
  await ada.getByText("This server can't open week 1.pptx. Export it as PDF and try again.").waitFor();
  await stage.screenshot(ada, 'office-missing');
  for (const name of ['own.pptx', 'own.key']) {
    await present(ada, name, own);
    await ada.getByText(`This server can't open ${name}. Export it as PDF`).waitFor();
  }
  assert.equal(await ada.getByText('damaged').count(), 0);
}

test('a PowerPoint file is presented, or the teacher is told to export it', async ({ stage }) => {
  const week = powerPoint([BLUE]).toString('base64');
  const own = powerPoint([RED, GREEN]);
  const body = `<modules><module name="presentation"><document name="week 1.pptx">${week}</document></module></modules>`;
  for (const [lesson, environment] of [
    [withLibreOffice, {}],
    [withoutLibreOffice, { PATH: '/nonexistent' }],
  ]) {
    const node = await Node.start(INTEGRATIONS, environment);
    try {
      await callApi(node, 'create', { meetingID: 'maths' }, body);
      await lesson(stage, node, own);
    } finally {
      await node.stop();
    }
  }
});
