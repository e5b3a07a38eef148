// LiveKit's Go SDK through TURN over UDP. Unlike browsers, pion pads ChannelData in datagrams.
import { test } from '../../lib/fixtures.mjs';
import { reservePorts } from '../../lib/ports.mjs';

const TURN_PORT = reservePorts();

test.use({ ownNode: ['--set', 'turn.enabled=true', '--set', `turn.udp_port=${TURN_PORT}`] });

test('two participants of the Go SDK hear each other through TURN over UDP', async ({ stage }) => {
  const participants = [await stage.go('ada', { relay: true }), await stage.go('bob', { relay: true })];
  // pion uses Send indications until its channel is bound, so that the first packets show nothing.
  for (let second = 0; second < 4; second += 1) {
    await Promise.all(participants.map(participant => participant.event('heard', undefined, participant.events.length)));
  }
});
