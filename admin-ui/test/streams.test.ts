// URLs of destinations, and which controls apply to an egress.
import { describe, expect, it } from 'vitest';
import { type Egress, isOnlyRecording, isStream, outputsOf, streamUrl } from '../src/meet/core/streams';

const egress = (fields: Partial<Egress>): Egress => ({ egress_id: 'EG_1', status: 'EGRESS_ACTIVE', ...fields });

describe('streams', () => {
  it('have the key in their URL', () => {
    expect(streamUrl('twitch', 'rtmp://ignored', ' key\n')).toBe('twitch://key');
    expect(streamUrl('custom', 'rtmp://host/live/', 'key')).toBe('rtmp://host/live/key');
    expect(streamUrl('custom', 'rtmp://host/live/key', 'key')).toBe('rtmp://host/live/key');
    expect(streamUrl('custom', 'rtmp://host/live', 'live')).toBe('rtmp://host/live/live');
    expect(streamUrl('custom', 'rtmp://host/live/key', '')).toBe('rtmp://host/live/key');
    expect(streamUrl('custom', 'srt://host:9?latency=200', 'a&b')).toBe('srt://host:9?latency=200&streamid=a%26b');
  });

  it('are left alone by the controls of recordings', () => {
    const file = { file_results: [{}] };
    const kinds = [
      file,
      { segment_results: [{}] },
      { ...file, stream_results: [{ status: 'ACTIVE' }] },
      { ...file, stream_results: [{ status: 'FAILED' }] },
      { image_results: [{}] },
    ].map(egress);
    expect(kinds.map(isStream)).toEqual([false, true, true, false, false]);
    expect(kinds.map(isOnlyRecording)).toEqual([true, false, false, true, false]);
  });

  it('show why they are not live', () => {
    const waiting = egress({ status: 'EGRESS_STARTING', details: 'no node has ffmpeg', stream_results: [{ url: 'u', started_at: '0' }] });
    expect(outputsOf(waiting)).toEqual([{ url: 'u', state: 'connecting', reason: 'no node has ffmpeg' }]);
    expect(outputsOf(egress({ status: 'EGRESS_FAILED', error: 'full', segment_results: [{}] }))).toEqual([
      { url: undefined, state: 'failed', reason: 'full' },
    ]);
    expect(outputsOf(egress({ status: 'EGRESS_COMPLETE', segment_results: [{}] }))).toEqual([]);
  });
});
