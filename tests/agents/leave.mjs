// A worker of LiveKit Agents for Node. Its agent leaves when it receives a data message.
import { fileURLToPath } from 'node:url';
import { cli, defineAgent, ServerOptions } from '@livekit/agents';

export default defineAgent({
  entry: async job => {
    job.room.on('dataReceived', () => job.shutdown('asked to leave'));
    await job.connect();
    await job.room.localParticipant.setAttributes({ worker: process.env.WORKER });
  },
});

const agent = fileURLToPath(import.meta.url);
if (process.argv[1] === agent) {
  // Tests load the machine, on which a worker would otherwise decline jobs or time out.
  const options = { agent, agentName: process.env.AGENT, loadFunc: async () => 0, numIdleProcesses: 1, initializeProcessTimeout: 120_000 };
  cli.runApp(new ServerOptions({ ...options, host: '127.0.0.1', port: Number(process.env.HEALTH_PORT) }));
}
