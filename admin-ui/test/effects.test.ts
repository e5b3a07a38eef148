import { Builder, ByteBuffer } from 'flatbuffers';
import { describe, expect, it } from 'vitest';
import { backgroundOf, coveredPart, pictureProblem } from '../src/meet/core/backgrounds';
import { withNormalization } from '../src/meet/core/segmenter-model';
import { CLOCK_MS, slowClock, slowFrames } from '../src/meet/core/slowness';

describe('backgrounds', () => {
  it('are none for unknown choices and for a lost own picture', () => {
    expect(['blur', 'lake', 'own', 'moon', undefined].map(stored => backgroundOf(stored, false))).toEqual(['blur', 'lake', 'none', 'none', 'none']);
    expect(backgroundOf('own', true)).toBe('own');
  });
  it('fill the camera image without distortion', () => {
    expect(coveredPart({ width: 2560, height: 1440 })).toEqual([0, 0, 2560, 1440]);
    expect(coveredPart({ width: 1280, height: 1280 })).toEqual([0, 280, 1280, 720]);
    expect(coveredPart({ width: 1440, height: 360 })).toEqual([400, 0, 640, 360]);
  });
  it('name the limit for a file that is too large', () => {
    expect(pictureProblem({ name: 'sea.png', size: 20_000_000 })).toBeUndefined();
    expect(pictureProblem({ name: 'sea.png', size: 20_000_001 })).toBe('sea.png is too large. The limit is 20 MB.');
  });
});

describe('slowness of an effect', () => {
  const judge = (times: number[]) => {
    const isSlow = slowFrames();
    return times.map(ms => isSlow(ms)).at(-1);
  };
  const frames = (count: number, ms: number): number[] => Array.from({ length: count }, () => ms);
  it('is judged by the median of 30 frames', () => {
    expect(judge([9000, ...frames(29, 30)])).toBe(false);
    expect(judge([9000, ...frames(8, 30)])).toBe(false);
    expect(judge(frames(29, 80))).toBe(false);
    expect(judge(frames(30, 80))).toBe(true);
  });
  it('shows earlier if frames take very long', () => {
    expect(judge(frames(16, 300))).toBe(false);
    expect(judge(frames(17, 300))).toBe(true);
  });
  const clock = (share: number, pauseAt?: number) => {
    const isSlow = slowClock();
    let now = 0;
    return Array.from({ length: 30 }, (_, check) => {
      now += check === pauseAt ? 60_000 : CLOCK_MS;
      return isSlow(now, check * CLOCK_MS * share);
    }).includes(true);
  };
  it('is an audio clock that falls behind', () => {
    expect(clock(0.95)).toBe(false);
    expect(clock(0.8)).toBe(true);
  });
  it('is not the sleep of the machine', () => expect(clock(1, 15)).toBe(false));
});

describe('the model of the segmenter', () => {
  /** A model with version 3, a description and two buffers. */
  function model(): Uint8Array {
    const builder = new Builder();
    const buffers = [0, 1].map(value => {
      const data = builder.createByteVector(new Uint8Array([value, 7]));
      builder.startObject(1);
      builder.addFieldOffset(0, data, 0);
      return builder.endObject();
    });
    builder.startVector(4, 2, 4);
    for (const buffer of buffers.toReversed()) builder.addOffset(buffer);
    const vector = builder.endVector();
    const description = builder.createString('a model');
    builder.startObject(5);
    builder.addFieldInt32(0, 3, 0);
    builder.addFieldOffset(3, description, 0);
    builder.addFieldOffset(4, vector, 0);
    builder.finish(builder.endObject(), 'TFL3');
    return builder.asUint8Array();
  }
  it('keeps its content and gets metadata', () => {
    const bytes = new ByteBuffer(withNormalization(model()));
    const root = bytes.readInt32(0);
    const field = (table: number, index: number) => table + bytes.__offset(table, 4 + 2 * index);
    expect(bytes.__has_identifier('TFL3')).toBe(true);
    expect(bytes.readInt32(field(root, 0))).toBe(3);
    expect(bytes.__string(field(root, 3))).toBe('a model');
    const buffers = field(root, 4);
    expect(bytes.__vector_len(buffers)).toBe(3);
    const data = (index: number) => bytes.__vector(field(bytes.__indirect(bytes.__vector(buffers) + 4 * index), 0));
    expect([bytes.readUint8(data(1)), bytes.readUint8(data(1) + 1)]).toEqual([1, 7]);
    expect(data(2) % 16).toBe(0);
    const entry = bytes.__indirect(bytes.__vector(field(root, 6)));
    expect([bytes.__string(field(entry, 0)), bytes.readInt32(field(entry, 1))]).toEqual(['TFLITE_METADATA', 2]);
    expect(String.fromCharCode(...[4, 5, 6, 7].map(at => bytes.readUint8(data(2) + at)))).toBe('M001');
  });
});
