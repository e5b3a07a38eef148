// A chat message is pending until the room has it. The data channel here swallows messages, as one to a dead host does.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { inMeeting, joinMeeting, say } from '../../lib/meeting.mjs';

function swallowOnRequest() {
  const { send } = RTCDataChannel.prototype;
  RTCDataChannel.prototype.send = function (data) {
    if (window.swallowed) window.swallowed.push(data);
    else send.call(this, data);
  };
}

test('the meeting page repeats a chat message until the room has it', async ({ stage }) => {
  const pages = await Promise.all(['Ada', 'Bob'].map(name => joinMeeting(stage, stage.node, name, { mic: '0', init: swallowOnRequest })));
  for (const page of pages) await inMeeting(page).then(() => page.locator('[data-control=chat]').click());
  const [ada, bob] = pages;
  await say(ada, 'one');
  await ada.evaluate(() => Object.assign(window, { swallowed: [] }) && undefined);
  for (const text of ['two', 'three']) {
    await ada.locator('[data-panel=chat] textarea').fill(text);
    await ada.keyboard.press('Enter');
  }
  await until('the page has repeated a message', () => ada.evaluate(() => window.swallowed.length >= 6));
  assert.deepEqual(await ada.locator('[data-state=sending] .chat-text').allTextContents(), ['two', 'three']);
  await ada.evaluate(async () => {
    await window.starling.room.simulateScenario('full-reconnect');
    window.swallowed = undefined;
  });
  await say(ada, 'four');
  await bob.locator('.chat-text', { hasText: 'four' }).waitFor();
  assert.deepEqual(await bob.locator('.chat-text').allTextContents(), ['one', 'two', 'three', 'four']);
});
