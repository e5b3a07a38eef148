// The node that serves the meeting page crashes: the page resumes its session at another one.
import assert from 'node:assert/strict';
import { PATIENCE_MS, until } from '../../lib/check.mjs';
import { awaitMembers, getAdmin, moveRoom, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';

const state = page => page.evaluate(() => document.querySelector('.meeting')?.dataset.link);

/** Frames that the page has decoded or captured of the participant's camera. */
const frames = (page, name) =>
  page.evaluate(who => {
    const tile = [...document.querySelectorAll('.tile')].find(each => each.querySelector('.tile-name').textContent.startsWith(who));
    return tile?.querySelector('video')?.getVideoPlaybackQuality().totalVideoFrames ?? 0;
  }, name);

async function plays(page, name) {
  const before = await frames(page, name);
  await until(`${name}'s video plays`, async () => (await frames(page, name)) > before + 5);
}

const sessions = async (node, room) => (await getAdmin(node, `rooms/${room}`)).participants.map(({ sid }) => sid).sort();

/** Ada has her WebSocket at the node `one`, which gets `signal` while the room is at `host`. */
async function loseNode(stage, host, signal, flags = []) {
  const room = `${stage.room}-${host}-${signal}`;
  await withCluster(['one', 'two', 'three'], flags, async nodes => {
    await awaitMembers(nodes);
    const [ada, bob] = await Promise.all(
      ['Ada', 'Bob'].map(async (name, index) => {
        const query = new URLSearchParams({ room, name, autojoin: '1', cam: '1' });
        return (await stage.open(`${nodes[index].url}/meet?${query}`)).page;
      }),
    );
    await plays(bob, 'Ada');
    if ((await getAdmin(nodes[1], 'rooms')).rooms[0].host !== host) await moveRoom(nodes[1], room, host);
    await ada.click('[data-control=chat]');
    await ada.getByLabel('Message to everyone').fill('before the crash');
    await ada.keyboard.press('Enter');
    await bob.getByText('before the crash').first().waitFor();
    await plays(ada, 'Bob');
    const before = await sessions(nodes[1], room);

    const died = Date.now();
    process.kill(nodes[0].pid, signal);
    try {
      await until('the page notices the crash', async () => (await state(ada)) !== 'up', PATIENCE_MS, 20);
      await until('the page is connected again', async () => (await state(ada)) === 'up', PATIENCE_MS, 20);
    } finally {
      if (signal === 'SIGSTOP') process.kill(nodes[0].pid, 'SIGKILL');
    }
    const connected = Date.now() - died;
    await plays(bob, 'Ada');
    await plays(ada, 'Bob');
    assert.deepEqual(await sessions(nodes[1], room), before);
    assert.equal(await ada.getByText('2 people').count(), 1);
    assert.equal(await ada.getByText('before the crash').count(), 1, 'the chat is still there');
    console.log(`${signal} with the room at ${host}: the page was connected again after ${connected} ms`);
    await Promise.all([ada.close(), bob.close()]);
  });
}

test('the meeting page resumes at another node when its own crashes', async ({ stage }) => {
  await loseNode(stage, 'one', 'SIGKILL');
  await loseNode(stage, 'two', 'SIGKILL');
  await loseNode(stage, 'two', 'SIGSTOP');
  // No standby continues the media, and no ping times out: only their silence tells the page.
  await loseNode(stage, 'one', 'SIGSTOP', ['--set=cluster.takeover=false', '--set=signal.ping_timeout=120']);
});
