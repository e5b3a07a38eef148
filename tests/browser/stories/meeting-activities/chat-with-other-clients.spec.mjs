// The chat of the meeting page with participants of livekit-client and the Python SDK, and with messages of the server API.
import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';

const LONG = 'A long text is compressed. '.repeat(200).trim();

async function sendFromServer(stage, message) {
  const response = await fetch(`${stage.node.url}/twirp/livekit.RoomService/SendData`, {
    method: 'POST',
    headers: { authorization: `Bearer ${stage.token('', { video: { roomAdmin: true } })}`, 'content-type': 'application/json' },
    body: JSON.stringify({ room: stage.room, data: btoa(JSON.stringify(message)), topic: 'lk-chat-topic' }),
  });
  assert.equal(response.status, 200, await response.text());
}

async function visit(stage, name) {
  const page = await stage.visit(`/meet?${new URLSearchParams({ room: stage.room, name, autojoin: '1', mic: '0', cam: '0' })}`);
  await page.locator('.meeting[data-link=up]').waitFor();
  await page.click('[data-control=chat]');
  return page;
}

const texts = page => page.locator('.chat-text').allInnerTexts();

test('the meeting page chats with other LiveKit clients', async ({ stage }) => {
  const page = await visit(stage, 'Ada');
  const [client, python] = [await stage.join('client'), await stage.python('python')];
  await client.do(me => {
    me.texts = [];
    me.room.registerTextStreamHandler('lk.chat', async reader => me.texts.push(await reader.readAll()));
  });
  await client.do(async (me, text) => {
    await me.room.localParticipant.sendText(text, { topic: 'lk.chat' });
    const message = await me.room.localParticipant.sendChatMessage('helo');
    await me.room.localParticipant.editChatMessage('hello', message);
  }, LONG);
  await page.getByText('hello', { exact: true }).waitFor();
  await python.do('send_text', { text: 'from Python', topic: 'lk.chat' });
  await page.getByText('from Python').waitFor();
  await sendFromServer(stage, { id: '1', message: 'Five minutes left' });
  await page.getByText('Five minutes left').waitFor();
  const all = [LONG, 'hello', 'from Python', 'Five minutes left'];
  assert.deepEqual(await texts(page), all);

  await page.locator('[data-control=chat-to]').selectOption('client');
  await page.getByLabel('Private message to client').fill('for you');
  await page.keyboard.press('Enter');
  await client.until('the private message', me => me.texts.includes('for you'));
  assert.deepEqual(await texts(await visit(stage, 'Eve')), all, 'late participants have the same messages');

  await client.close();
  await page.getByText('client has left.').waitFor();
  assert.equal(await page.locator('aside[data-panel=chat] .send').isDisabled(), true);
});
