import { describe, expect, it } from 'vitest';
import { retryDelay } from '../src/meet/core/join-retry';

const busy = { reason: 'Refused', status: 503, message: '' };
const unexplained = { reason: 'WebSocket', message: '' };

describe('a failed join', () => {
  it('is repeated less and less often while the server is busy', () => {
    expect([1, 2, 5000].map(count => retryDelay(Array(count).fill(busy), 0.5))).toEqual([2000, 3000, 15_000]);
  });

  it('is repeated once if the server names no reason', () => {
    const histories = [[unexplained], [busy, unexplained], [unexplained, unexplained]];
    expect(histories.map(failures => retryDelay(failures, 0.5))).toEqual([0, 0, undefined]);
  });

  it('is final if the token is refused', () => {
    expect(retryDelay([busy, { ...busy, status: 401 }], 0.5)).toBeUndefined();
  });
});
