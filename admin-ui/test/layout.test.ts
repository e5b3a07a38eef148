import { describe, expect, it } from 'vitest';
import {
  DESKTOP_PAGE,
  GAP,
  grid,
  gridPageSize,
  PHONE_PAGE,
  type Rect,
  screenPageSize,
  sharedScreen,
  speaker,
  stripPageSize,
} from '../src/meet/core/layout';

const DESKTOP = { width: 1256, height: 650 };
const PHONE = { width: 344, height: 630 };

const inside = (r: Rect, s: { width: number; height: number }): boolean =>
  r.x >= -0.01 && r.y >= -0.01 && r.x + r.width <= s.width + 0.01 && r.y + r.height <= s.height + 0.01;
const apart = (a: Rect, b: Rect): boolean =>
  a.x + a.width <= b.x + 0.01 || b.x + b.width <= a.x + 0.01 || a.y + a.height <= b.y + 0.01 || b.y + b.height <= a.y + 0.01;

describe('grid', () => {
  it('keeps all tiles inside the stage without overlaps', () => {
    for (const stage of [DESKTOP, PHONE, { width: 700, height: 250 }, { width: 320, height: 320 }]) {
      for (let count = 1; count <= 25; count += 1) {
        const rects = grid(count, stage);
        expect(rects).toHaveLength(count);
        expect(rects.every(r => inside(r, stage))).toBe(true);
        rects.forEach((a, i) => rects.slice(i + 1).forEach(b => expect(apart(a, b)).toBe(true)));
      }
    }
  });
  it('places two tiles side by side on a desktop, in a column on a phone', () => {
    const [a, b] = grid(2, DESKTOP);
    expect(a?.y).toBe(b?.y);
    const [c, d] = grid(2, PHONE);
    expect(c?.x).toBe(d?.x);
  });
  it('has three columns for six tiles on a desktop, two on a phone', () => {
    expect(new Set(grid(6, DESKTOP).map(r => r.x)).size).toBe(3);
    expect(new Set(grid(6, PHONE).map(r => r.x)).size).toBe(2);
  });
  it('centres an incomplete last row', () => {
    const last = grid(5, DESKTOP).slice(3);
    const left = last[0]?.x ?? 0;
    const right = DESKTOP.width - (last[1]?.x ?? 0) - (last[1]?.width ?? 0);
    expect(left).toBeCloseTo(right);
    expect(left).toBeGreaterThan(GAP);
  });
  it('is empty without tiles or without space', () => {
    expect(grid(0, DESKTOP)).toEqual([]);
    expect(grid(3, { width: 0, height: 100 })).toEqual([]);
  });
  it('has smaller pages on a phone', () => {
    expect(gridPageSize(DESKTOP)).toBe(DESKTOP_PAGE);
    expect(gridPageSize(PHONE)).toBe(PHONE_PAGE);
    expect(gridPageSize({ width: 680, height: 300 }, 49)).toBe(PHONE_PAGE);
    expect(gridPageSize(DESKTOP, 49)).toBe(49);
    expect(gridPageSize({ width: 640, height: 400 }, 49)).toBeLessThan(49);
  });
});

describe('speaker', () => {
  it('places small tiles beside the large one on a desktop, below on a phone', () => {
    for (const stage of [DESKTOP, PHONE]) {
      const { main, strip } = speaker(3, stage);
      expect(inside(main, stage)).toBe(true);
      expect(strip.every(r => inside(r, stage) && apart(r, main))).toBe(true);
    }
    expect(speaker(3, DESKTOP).strip[0]?.x).toBeGreaterThan(speaker(3, DESKTOP).main.width);
    expect(speaker(3, PHONE).strip[0]?.y).toBeGreaterThan(speaker(3, PHONE).main.height);
  });
  it('shows no more small tiles than fit', () => {
    expect(speaker(30, DESKTOP).strip).toHaveLength(stripPageSize(DESKTOP));
    expect(speaker(30, PHONE).strip.every(r => inside(r, PHONE))).toBe(true);
  });
  it('gives an upright page most of an upright phone', () => {
    const { main, strip } = sharedScreen(screenPageSize(PHONE, 0.7), PHONE, 0.7);
    expect([main.height > PHONE.height * 0.7, strip.length]).toEqual([true, 2]);
  });
  it('leaves an upright phone no empty space above and below a shared screen', () => {
    const { main, strip } = sharedScreen(screenPageSize(PHONE), PHONE);
    expect(main.width / main.height).toBeCloseTo(16 / 9);
    expect(strip).toHaveLength(PHONE_PAGE);
    expect(strip.every(r => inside(r, PHONE) && apart(r, main))).toBe(true);
    expect(sharedScreen(3, DESKTOP)).toEqual(speaker(3, DESKTOP));
  });
  it('gives the whole stage to a single tile', () => {
    expect(speaker(0, DESKTOP).main).toMatchObject(DESKTOP);
  });
});
