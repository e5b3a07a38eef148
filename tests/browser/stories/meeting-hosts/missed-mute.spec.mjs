// A host mutes a guest whose network is down. The microphone and the camera stay off when the guest resumes, or joins again.
import assert from 'node:assert/strict';
import { sleep, until } from '../../lib/check.mjs';
import { smallCamera } from '../../lib/devices.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { inMeeting, joinMeeting } from '../../lib/meeting.mjs';
import { hears, sees } from '../../lib/received.mjs';

const OUTAGE_MS = 7000;

/** Whether each of Ada's tracks is muted, as a page sees it. */
const mutes = page =>
  page.evaluate(() => {
    const { room } = window.starling;
    const ada = room.remoteParticipants.get('ada') ?? room.localParticipant;
    return [...ada.trackPublications.values()].map(track => track.isMuted).join();
  });

async function muteAda(stage, host) {
  const sids = await host.evaluate(() => [...window.starling.room.remoteParticipants.get('ada').trackPublications.keys()]);
  for (const sid of sids) {
    const response = await fetch(`${stage.node.url}/twirp/livekit.RoomService/MutePublishedTrack`, {
      method: 'POST',
      headers: { authorization: `Bearer ${stage.token('bob', { video: { roomAdmin: true } })}`, 'content-type': 'application/json' },
      body: JSON.stringify({ room: stage.room, identity: 'ada', track_sid: sid, muted: true }),
    });
    assert.equal(response.status, 200, await response.text());
  }
}

forEachMode(['resume', 'rejoin'], mode => {
  const tag = mode === 'resume' ? '@gate' : [];

  test('a guest who was muted while offline returns muted, and may unmute', { tag }, async ({ stage }) => {
    const bob = await joinMeeting(stage, stage.node, 'Bob');
    await inMeeting(bob);
    const tcp = await stage.tcpProxy();
    const { proxy: udp, policy } = await stage.udpProxy();
    const address = `http://127.0.0.1:${tcp.port}/meet?autojoin=1&token=${stage.token('ada', { name: 'Ada' })}`;
    const { page: ada } = await stage.open(address, { policy, init: smallCamera });
    await inMeeting(ada);
    await Promise.all([sees(bob, 'Ada'), hears(bob, 'Ada')]);

    udp.lose(1);
    tcp.cut({ refuse: true });
    await muteAda(stage, bob);
    if (stage.mode === 'resume') await sleep(OUTAGE_MS);
    else await until('the session has ended', () => bob.evaluate(() => !window.starling.room.remoteParticipants.has('ada')));

    udp.lose(0);
    tcp.restore();
    await ada.locator('.meeting[data-link=up]').waitFor();
    await until('her page has turned both devices off', async () => (await mutes(ada)) === 'true,true');
    await until('the host sees both as off', async () => (await mutes(bob)) === 'true,true');

    await ada.click('[data-control=mic]');
    await hears(bob, 'Ada');
  });
});
