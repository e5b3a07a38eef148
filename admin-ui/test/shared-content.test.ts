// The geometry of presented and zoomed pictures.
import { describe, expect, it } from 'vitest';
import { areaAround, withinPixels } from '../src/meet/core/presented-picture';
import { CENTRE, confined, dragged, FITTED, SCALE_MAX, zoomed } from '../src/meet/core/zoom';

describe('zoom', () => {
  it('keeps the point under the pointer in place', () => {
    expect(zoomed(FITTED, 2, { x: 100, y: -50 })).toEqual({ scale: 2, x: -100, y: 50 });
  });
  it('stays within its limits', () => {
    expect([0, 100].map(factor => zoomed(FITTED, factor).scale)).toEqual([1, SCALE_MAX]);
  });
  it('follows a pinch around the resting finger', () => {
    expect(dragged(FITTED, { x: 50, y: 0 }, { x: 150, y: 0 }, CENTRE)).toEqual({ scale: 3, x: 0, y: 0 });
  });
  it('pans to the edges of the picture, not to those of its black bars', () => {
    expect(confined({ scale: 2, x: 999, y: 999 }, { width: 400, height: 800 }, 2)).toEqual({ scale: 2, x: 200, y: 0 });
  });
});

describe('a presented picture', () => {
  it('is shrunk, but never enlarged', () => {
    expect(withinPixels({ width: 2160, height: 3840 }, 1280 * 720)).toEqual({ width: 720, height: 1280 });
    expect(withinPixels({ width: 320, height: 180 }, 1280 * 720)).toEqual({ width: 320, height: 180 });
  });
  it("contains the presenter's whole view", () => {
    expect(areaAround({ x: 0, y: 10, width: 400, height: 900 }, { width: 16, height: 9 })).toEqual({ x: -600, y: 10, width: 1600, height: 900 });
  });
});
