// The server API moves a participant to a room on another node. The client publishes the same devices there.
import assert from 'node:assert/strict';
import { RoomServiceClient } from 'livekit-server-sdk';
import { awaitMembers, withCluster } from '../../lib/cluster.mjs';
import { CONNECTION_MODES, forEachMode, test } from '../../lib/fixtures.mjs';
import { accessToken } from '../../lib/token.mjs';

forEachMode(CONNECTION_MODES, () => {
  test('a participant moves to another room with its camera and microphone', async ({ stage }) => {
    await withCluster(['one', 'two'], [], async nodes => {
      await awaitMembers(nodes);
      const service = new RoomServiceClient(nodes[1].url, 'devkey', 'secret');
      const other = `${stage.room}-other`;
      const join = (identity, room) => stage.join(identity, { url: nodes[0].ws, token: accessToken({ identity, room }) });
      const [ada, bob, cy] = await Promise.all([join('ada', stage.room), join('bob', stage.room), join('cy', other)]);
      await ada.do(me => me.publishTone());
      await ada.do(me => me.publishCamera());
      await bob.decodes('ada');
      await bob.hears('ada');
      // Too large for the token with which the client joins the other room.
      const metadata = 'm'.repeat(50_000);
      await service.updateParticipant(stage.room, 'ada', { metadata });
      await service.moveParticipant(stage.room, 'ada', other);
      await ada.event('moved');
      await bob.event('participantDisconnected');
      await cy.hears('ada');
      await cy.decodes('ada');
      assert.equal(await ada.do(me => me.room.name), other);
      assert.equal((await service.getParticipant(other, 'ada')).metadata.length, metadata.length);
      assert.deepEqual(
        (await service.listParticipants(stage.room)).map(({ identity }) => identity),
        ['bob'],
      );
      await assert.rejects(service.moveParticipant(other, 'ada', other), { status: 400 });
      await assert.rejects(service.moveParticipant(other, 'nobody', stage.room), { status: 404 });
    });
  });
});
