import { expect, it } from 'vitest';
import type { Sample } from '../src/admin/api/types';
import { series } from '../src/admin/core/call-quality';
import { queryOf } from '../src/admin/core/list-filter';

it('includes the last day of a filter and leaves out empty fields', () => {
  const query = queryOf({ search: ' a&b ', identity: '', from: '', until: '2026-03-31' }, '');
  expect(query).toBe(`limit=50&search=a%26b&before_ms=${new Date(2026, 3, 1).getTime()}`);
});

it('interrupts a plot while the participant is away', () => {
  const samples = [0, 5, 60].map(at => ({ at_ms: at * 1000, length_ms: 5000, up_kbps: at }) as Sample);
  expect(series(samples, ['up_kbps'])[1]).toEqual([0, 5, 5, null, 60, 60, null]);
});
