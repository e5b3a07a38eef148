import { expect, test } from 'vitest';
import { describeHeadroom, sizePoints } from '../src/admin/core/scaling';

test('the chart starts with the size at the beginning of its range and ends now', () => {
  const history = [
    { at_ms: 1000, wanted: 3, running: 1 },
    { at_ms: 2000, wanted: 3, running: 3 },
    { at_ms: 50_000, wanted: 5, running: 3 },
  ];
  expect(sizePoints(history, 70_000, 60)).toEqual([
    [10, 50, 70],
    [3, 3, 3],
    [3, 5, 5],
  ]);
  expect(sizePoints([], 70_000, 60)).toEqual([[], [], []]);
});

test('headroom names people and recordings only where the pool has them', () => {
  const headroom = { cpu_used_percent: 5, egress_used_percent: 1, percent: 95, participants: 2, people_measured: false };
  expect(describeHeadroom({ ...headroom, people: 1200, recording_slots: null })).toBe('95 %, about 1,200 more people (estimated)');
  expect(describeHeadroom({ ...headroom, people: null, recording_slots: 1 })).toBe('95 %, 1 more recording');
});
