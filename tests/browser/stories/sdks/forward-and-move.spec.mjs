// MoveParticipant and ForwardParticipant with the Python SDK and the Go SDK, as their documentation in LiveKit's protocol describes them.
import assert from 'node:assert/strict';
import { RoomServiceClient } from 'livekit-server-sdk';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';

test.use({ mode: 'v1' });

test('participants of the Python and Go SDKs are forwarded and moved, and only one gets the last place', async ({ stage }) => {
  const service = new RoomServiceClient(stage.node.url, 'devkey', 'secret');
  const listed = async room => (await service.listParticipants(room)).map(({ identity }) => identity).sort();
  const awaitListed = (room, identities) => until(`${room} has ${identities}`, async () => `${await listed(room)}` === `${identities}`);
  const [stageRoom, other, booth] = ['stage', 'other', 'booth'].map(name => `${stage.room}-${name}`);
  const [audience, cy] = await Promise.all([stage.join('audience', { room: stageRoom }), stage.join('cy', { room: other })]);
  await cy.do(me => me.publishTone());
  const python = await stage.python('python');
  await python.do('publish_audio');
  const go = await stage.go('go');
  const receives = (listener, identity) =>
    listener.until(
      `audio of ${identity}`,
      async (me, who) => (await me.stats()).inbound.find(each => each.identity === who)?.packetsReceived,
      identity,
    );
  for (const identity of ['python', 'go']) {
    await service.forwardParticipant(stage.room, identity, stageRoom);
    await receives(audience, identity);
  }
  await service.removeParticipant(stageRoom, 'python');
  await awaitListed(stageRoom, ['audience', 'go']);
  assert.deepEqual(await listed(stage.room), ['go', 'python'], 'a removal in the destination only ends the forwarding');

  for (const identity of ['python', 'go']) {
    await service.moveParticipant(stage.room, identity, other);
    await receives(cy, identity);
  }
  await go.event('heard', identity => identity === 'cy');
  await until('python hears cy', async () => (await python.do('state')).audio.cy?.frames);
  assert.deepEqual([await listed(stage.room), await listed(stageRoom)], [[], ['audience']]);

  await service.createRoom({ name: booth, maxParticipants: 1 });
  const identities = ['cy', 'go', 'python'];
  const results = await Promise.allSettled(identities.map(identity => service.moveParticipant(other, identity, booth)));
  const moved = identities.filter((_, index) => results[index].status === 'fulfilled');
  assert.deepEqual(results.map(result => result.reason?.status ?? 200).sort(), [200, 429, 429]);
  await awaitListed(booth, moved);
  await awaitListed(
    other,
    identities.filter(identity => !moved.includes(identity)),
  );
});
