// The date and recurrence of a meeting, and their description.
import type { Repeat, Schedule, Weekday } from '../../api/schedule';
import { currentLocale, t } from '../text';

export const WEEKDAYS = ['mo', 'tu', 'we', 'th', 'fr', 'sa', 'su'] as const satisfies Weekday[];

/** A local date as midnight in UTC. */
const dateOf = (local: string): Date => new Date(local.slice(0, 10));

export const weekdayOf = (local: string): Weekday => WEEKDAYS[(dateOf(local).getUTCDay() + 6) % 7] ?? 'mo';

/** 1 January 2024 was a Monday. */
export const weekdayName = (day: Weekday, weekday: 'long' | 'short' = 'long'): string =>
  new Date(2024, 0, 1 + WEEKDAYS.indexOf(day)).toLocaleDateString(currentLocale(), { weekday });

/** Such as "Every 2 weeks on Monday and Thursday". */
export function patternText(repeat: Repeat, start: string): string {
  const { every, weekdays } = repeat;
  const interval = repeat.interval ?? 1;
  const unit = every === 'month_by_weekday' ? 'month' : every;
  const period = interval.toLocaleString(currentLocale(), { style: 'unit', unit, unitDisplay: 'long' });
  const often = interval === 1 ? t(({ day: 'daily', week: 'weekly', month: 'monthly' } as const)[unit]) : t('everyPeriod', { period });
  const [day, weekday] = [dateOf(start).getUTCDate() || 1, weekdayName(weekdayOf(start))];
  const nth = t('weeksOfMonth').split('|')[Math.ceil(day / 7) - 1] ?? '';
  if (every === 'month') return t('onDayOfMonth', { often, day });
  if (every === 'month_by_weekday') return t('onNthWeekday', { often, nth, weekday });
  return weekdays.length > 0
    ? t('onWeekdays', { often, days: new Intl.ListFormat(currentLocale()).format(weekdays.map(it => weekdayName(it))) })
    : often;
}

/** The next date in the meeting's time zone, and the recurrence. `nextStart` is in seconds since the epoch. */
export function scheduleLines({ start, time_zone, minutes, repeat }: Schedule, nextStart: number | null): string[] {
  const day = (local: string): string => dateOf(local).toLocaleDateString(currentLocale(), { dateStyle: 'long', timeZone: 'UTC' });
  const dates = datesIn(time_zone);
  const zone = dates.resolvedOptions().timeZone === 'UTC' ? 'UTC' : time_zone.replaceAll('_', ' ');
  const next = nextStart === null ? day(start) : `${dates.formatRange(nextStart * 1000, (nextStart + minutes * 60) * 1000)} (${zone})`;
  if (!repeat) return [next];
  const pattern = patternText(repeat, start);
  return [next, repeat.until ? t('repeatsUntil', { pattern, date: day(repeat.until) }) : pattern];
}

/** An older browser may not know a time zone that the server accepts. */
function datesIn(timeZone: string): Intl.DateTimeFormat {
  try {
    return new Intl.DateTimeFormat(currentLocale(), { dateStyle: 'full', timeStyle: 'short', timeZone });
  } catch {
    return new Intl.DateTimeFormat(currentLocale(), { dateStyle: 'full', timeStyle: 'short', timeZone: 'UTC' });
  }
}
