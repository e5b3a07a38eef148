// LiveKit's Go SDK with one peer connection: joins succeed, muted tracks are reported at once, and media continue in both
// directions after the WebSocket was cut.
import assert from 'node:assert/strict';
import { test } from '../../lib/fixtures.mjs';

const JOINS = 10;

test('participants of the Go SDK join, see muted tracks, and hear and are heard after a cut WebSocket', async ({ stage }) => {
  const ada = await stage.join('ada');
  await ada.do(me => me.publishTone());
  await ada.do(me => me.publication(null, 'microphone').mute());
  for (let number = 0; number < JOINS; number += 1) {
    const bob = await stage.go(`bob-${number}`);
    await bob.event('subscribed', (identity, muted) => identity === 'ada' && muted);
    await bob.close();
  }

  const proxy = await stage.tcpProxy();
  const carol = await stage.go('carol', { url: `ws://127.0.0.1:${proxy.port}` });
  await ada.do(me => me.publication(null, 'microphone').unmute());
  await carol.event('heard');
  const packets = () => ada.until('audio of carol', async me => (await me.stats()).inbound.find(each => each.identity === 'carol')?.packetsReceived);
  await packets();
  let seen = carol.events.length;
  proxy.cut();
  await carol.event('reconnected', undefined, seen);
  seen = carol.events.length;
  const before = await packets();
  await carol.event('heard', undefined, seen);
  assert.ok((await packets()) > before, 'carol is still heard');
  assert.ok(!carol.events.some(event => event.event === 'disconnected'));
});
