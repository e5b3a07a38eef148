// Recordings: links, progress, and chapters of the player.
import { describe, expect, it } from 'vitest';
import { filePath, isRecordingPath, nextWait, progressOf } from '../src/meet/core/recordings';
import { indexOf, readChapters } from '../src/watch/chapters';

const PATH = `/r/EG_abc/${'x'.repeat(22)}`;

describe('links to recordings', () => {
  it('accept only the path of a recording', () => {
    expect(isRecordingPath(PATH)).toBe(true);
    for (const text of [
      undefined,
      '',
      `https://elsewhere.example${PATH}`,
      `/${PATH}`,
      '/r/EG_abc/x',
      `${PATH}?a`,
      '/r/../admin/xxxxxxxxxxxxxxxxxxxxxx',
    ])
      expect(isRecordingPath(text)).toBe(false);
  });
  it('lead to the file and its progress', () => {
    expect(filePath(PATH)).toBe(`/recordings/EG_abc?link=${'x'.repeat(22)}`);
    expect(filePath(PATH, '/status')).toBe(`/recordings/EG_abc/status?link=${'x'.repeat(22)}`);
  });
});

describe('progress', () => {
  const status = (name: string, percent: number | null = null, left_s: number | null = null) => progressOf({ status: name, percent, left_s });
  it('rounds the remaining time up to minutes', () => {
    expect([0, 61].map(seconds => status('EGRESS_ENDING', null, seconds).minutesLeft)).toEqual([1, 2]);
  });

  it("translates LiveKit's status", () => {
    expect(status('EGRESS_ACTIVE').state).toBe('recording');
    expect(status('EGRESS_ENDING', 40)).toEqual({ state: 'preparing', done: 0.4 });
    expect(status('EGRESS_COMPLETE').state).toBe('ready');
    expect(['EGRESS_FAILED', 'EGRESS_ABORTED', 'new'].map(name => status(name).state)).toEqual(['failed', 'failed', 'failed']);
  });
  it('is requested less often the longer it takes', () => {
    expect([0, 60_000, 3_600_000].map(nextWait)).toEqual([4000, 12_000, 30_000]);
  });
});

describe('chapters of an MP4 file', () => {
  const text = (value: string): number[] => [...new TextEncoder().encode(value)];
  const chapter = (seconds: number, title: string): number[] => {
    const start = new Uint8Array(8);
    new DataView(start.buffer).setBigUint64(0, BigInt(seconds) * 10_000_000n);
    return [...start, text(title).length, ...text(title)];
  };
  const box = [0, 0, 0, 0, ...text('chpl'), 1, 0, 0, 0, 0, 0, 0, 0, 2, ...chapter(0, 'Ada'), ...chapter(75, '王小明')];
  it('are read from the index', () => {
    expect(readChapters(Uint8Array.from([9, 9, ...box, 9]))).toEqual([
      { at: 0, title: 'Ada' },
      { at: 75, title: '王小明' },
    ]);
    expect(readChapters(Uint8Array.from(box.slice(0, -2)))).toEqual([]);
    expect(readChapters(Uint8Array.from(text('chpl')))).toEqual([]);
  });
  it('have an index after the first box', () => {
    const head = [0, 0, 0, 16, ...text('ftypisom'), 0, 0, 0, 0, 0, 0, 1, 0, ...text('moov')];
    expect(indexOf(Uint8Array.from(head))).toEqual({ from: 16, to: 272 });
    expect(indexOf(Uint8Array.from(text('no file at all, only text')))).toBeUndefined();
  });
});
