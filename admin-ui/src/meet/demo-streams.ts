// The streams out of and into the demo meeting.
import type { Egress } from './core/streams';
import type { Ingresses } from './ingresses';
import type { Streams } from './streams';

const URL = 'rtmps://a.rtmps.youtube.com:443/live2/{abc...xyz}';
const LIVE: Egress = { egress_id: 'EG_demo', status: 'EGRESS_ACTIVE', stream_results: [{ url: URL, started_at: 1 }], segment_results: [{}] };
const FAILED: Egress = { egress_id: 'EG_demo', status: 'EGRESS_FAILED', stream_results: [{ url: URL, status: 'FAILED', error: 'the server closed the connection: check the URL and the key' }] };

/** `state` is the address's parameter `stream`. */
export function demoStreams(state: string | null): Streams {
  let streams = state === 'live' ? [LIVE] : [];
  return {
    async start() {
      const stream = state === 'failed' ? FAILED : LIVE;
      streams = [stream];
      return stream;
    },
    list: async () => streams,
    stop: async () => void (streams = []),
    watchLink: async () => 'https://meet.example.org/w/EG_demo/aMo5MAJOoCJRk1c8h2vXbA',
  };
}

export const demoIngresses: Ingresses = {
  isAllowed: () => true,
  list: async () => [],
  create: async (type) => ({ ingress_id: 'IN_demo', name: 'OBS', input_type: type, url: type === 'RTMP_INPUT' ? 'rtmp://meet.example.org/live' : 'https://meet.example.org/whip', stream_key: 'aMo5MAJOoCJRk1c8' }),
  delete: async () => undefined,
};
