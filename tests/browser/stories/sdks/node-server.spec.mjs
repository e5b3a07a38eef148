// LiveKit's server SDK for Node.js, which sends JSON, controls a room through nodes that do not host it. The results have the
// fields that the SDK documents.
import assert from 'node:assert/strict';
import { AccessToken, DataPacket_Kind, RoomServiceClient } from 'livekit-server-sdk';
import { awaitMembers, getAdmin, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';

const KEY = ['devkey', 'secret'];

async function tokenFor(room, identity) {
  const token = new AccessToken(...KEY, { identity });
  token.addGrant({ roomJoin: true, room });
  return token.toJwt();
}

/** Calls every method that concerns participants. */
async function control(service, room, ada, bob) {
  await ada.do(me => me.publishTone());
  await bob.hears('ada');
  assert.deepEqual((await service.listParticipants(room)).map(({ identity }) => identity).sort(), ['ada', 'bob']);
  const { tracks } = await service.getParticipant(room, 'ada');
  const muted = await service.mutePublishedTrack(room, 'ada', tracks[0].sid, true);
  assert.deepEqual([muted.sid, muted.muted], [tracks[0].sid, true]);
  await bob.event('trackMuted');

  const attributes = { firstName: 'Ada', 'seat row': '4' };
  const changed = await service.updateParticipant(room, 'ada', { name: 'Ada L.', metadata: '{"a":null}', attributes });
  assert.deepEqual([changed.name, changed.metadata, changed.attributes], ['Ada L.', '{"a":null}', attributes]);
  await bob.event('participantNameChanged');

  const data = new TextEncoder().encode('hello');
  await service.sendData(room, data, DataPacket_Kind.RELIABLE, { destinationIdentities: ['bob'], topic: 't' });
  await bob.until('the data', me => me.received.some(({ text, topic }) => text === 'hello' && topic === 't'));
  assert.equal((await service.updateRoomMetadata(room, 'new')).metadata, 'new');
  await ada.event('roomMetadataChanged', metadata => metadata === 'new');
  await service.updateSubscriptions(room, 'bob', [tracks[0].sid], false);
  await bob.event('trackUnsubscribed');
  await service.removeParticipant(room, 'bob');
  await bob.event('disconnected');
}

test('the server SDK for Node.js controls a room of another node', async ({ stage }) => {
  await withCluster(['one', 'two', 'three'], [], async nodes => {
    await awaitMembers(nodes);
    const first = new RoomServiceClient(nodes[0].url, ...KEY);
    const created = await first.createRoom({ name: stage.room, emptyTimeout: 77, maxParticipants: 3, metadata: 'first' });
    assert.deepEqual([created.name, created.emptyTimeout, created.maxParticipants, created.metadata], [stage.room, 77, 3, 'first']);
    assert.ok(Math.abs(Number(created.creationTime) - Date.now() / 1_000) < 60);
    const { rooms } = await getAdmin(nodes[0], 'rooms');
    const host = rooms.find(({ name }) => name === stage.room).host;
    const [other, third] = nodes.filter((_, index) => ['one', 'two', 'three'][index] !== host);

    const service = new RoomServiceClient(other.url, ...KEY);
    const [ada, bob] = await Promise.all(
      ['ada', 'bob'].map(async identity => stage.join(identity, { url: third.ws, token: await tokenFor(stage.room, identity) })),
    );
    const [listed] = await service.listRooms([stage.room]);
    assert.deepEqual([listed.sid, listed.numParticipants], [created.sid, 2]);
    await control(service, stage.room, ada, bob);
    await service.deleteRoom(stage.room);
    await ada.event('disconnected');
    await assert.rejects(service.getParticipant(stage.room, 'ada'), { status: 404, code: 'not_found' });
    assert.deepEqual(await service.listRooms([stage.room]), []);
  });
});
