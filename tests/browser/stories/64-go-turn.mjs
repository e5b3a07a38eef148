// LiveKit's Go SDK through TURN over UDP. Unlike browsers, pion pads ChannelData in datagrams.
import { buildGo, GoParticipant } from '../lib/go.mjs';

const TURN_PORT = 23478;

export default {
  name: 'two participants of the Go SDK hear each other through TURN over UDP',
  modes: [''],
  node: ['--set', 'turn.enabled=true', '--set', `turn.udp_port=${TURN_PORT}`],
  async run(stage) {
    const binary = buildGo('participant');
    const participants = [];
    try {
      for (const name of ['ada', 'bob']) participants.push(await GoParticipant.join(binary, stage.node.ws, stage.token(name), 'relay'));
      // pion uses Send indications until its channel is bound, so that the first packets show nothing.
      for (let second = 0; second < 4; second += 1) {
        await Promise.all(participants.map(participant => participant.event('heard', undefined, participant.events.length)));
      }
    } finally {
      await Promise.all(participants.map(participant => participant.close()));
    }
  },
};
