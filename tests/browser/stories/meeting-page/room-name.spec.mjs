// The room of the meeting page: its name in the address, a reload, refused joins, and long names on phones.
import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';
import { accessToken } from '../../lib/token.mjs';

const PHONE = { width: 390, height: 844 };

async function join(page, name, room) {
  await page.getByLabel('Your name').fill(name);
  await page.getByLabel('Room').fill(room);
  await page.click('[data-control=join]');
}

const inMeeting = page => page.locator('[data-control=leave]').waitFor();

test('a room has one name, survives a reload and says why it refuses a join', async ({ stage }) => {
  const room = `${stage.room} with a name that is longer than a phone`;
  const ada = await stage.visit('/meet?cam=0&mic=0', { viewport: PHONE });
  await join(ada, 'Ada', `  ${room.toUpperCase()} `);
  await inMeeting(ada);
  assert.equal(new URL(ada.url()).searchParams.get('room'), room);
  assert.equal(await ada.locator('.room-name').textContent(), room.toUpperCase(), 'the title keeps its case');
  for (const name of ['Raise hand', 'Leave meeting']) assert.ok(await ada.getByRole('button', { name }).isVisible(), name);
  const leave = await ada.locator('[data-control=leave]').boundingBox();
  assert.ok(leave.x + leave.width <= PHONE.width, `the button ends at ${leave.x + leave.width} px`);
  await stage.screenshot(ada, 'meet-long-name-phone');
  await ada.reload();
  await inMeeting(ada);

  const bob = await stage.visit('/meet?cam=0&mic=0');
  await join(bob, 'Bob', room);
  await inMeeting(bob);
  await bob.getByText('2 people').waitFor();
  await bob.click('[data-control=leave]');
  await bob.getByRole('button', { name: 'Return to home screen' }).waitFor();
  await bob.reload();
  await bob.locator('[data-control=join]').waitFor();

  const token = accessToken({ video: { roomCreate: true } });
  const created = await fetch(`${stage.node.url}/twirp/livekit.RoomService/CreateRoom`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify({ name: `${stage.room}-full`, max_participants: 1 }),
  });
  assert.equal(created.status, 200, await created.text());
  const cem = await stage.visit('/meet?cam=0&mic=0');
  await join(cem, 'Cem', `${stage.room}-full`);
  await inMeeting(cem);
  await join(bob, 'Bob', `${stage.room}-full`);
  await bob.getByText('This room is full').waitFor();
  await stage.screenshot(bob, 'meet-full');
});
