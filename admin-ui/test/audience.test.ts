import { describe, expect, it } from 'vitest';
import { headcount } from '../src/meet/core/audience';

describe('the number of people', () => {
  it('includes the audience', () => {
    expect(headcount(3, 5000, true)).toBe(5000);
    expect(headcount(3, 2, true)).toBe(3);
  });
  it('ignores an outdated count in a room without an audience', () => {
    expect(headcount(2, 3, false)).toBe(2);
  });
});
