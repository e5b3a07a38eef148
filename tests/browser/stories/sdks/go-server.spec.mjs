// LiveKit's Go SDK for servers calls every method of the room service at a node that does not host the room.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { awaitMembers, getAdmin, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needGo } from '../../lib/needs.mjs';

test('the server SDK for Go controls a room of another node', async ({ stage }) => {
  const binary = needGo('service');
  await withCluster(['one', 'two'], [], async nodes => {
    await awaitMembers(nodes);
    const [ada, bob] = await Promise.all(['ada', 'bob'].map(identity => stage.join(identity, { url: nodes[0].ws })));
    await ada.do(me => me.publishTone());
    await bob.hears('ada');
    const { host, sid } = (await getAdmin(nodes[0], 'rooms')).rooms.find(({ name }) => name === stage.room);
    const other = nodes[host === 'one' ? 1 : 0];
    const called = spawnSync(binary, [other.url, 'devkey', 'secret', stage.room], { encoding: 'utf8' });
    assert.equal(called.status, 0, called.stderr);
    assert.deepEqual(JSON.parse(called.stdout), {
      rooms: [stage.room, sid],
      participants: 2,
      listed: 2,
      muted: true,
      name: 'Ada L.',
      metadata: 'new',
      error: 'twirp error not_found: requested room does not exist',
    });
    for (const participant of [ada, bob]) await participant.event('disconnected');
  });
});
