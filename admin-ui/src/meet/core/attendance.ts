// The attendance of a meeting as rows of a spreadsheet.
import type { AttendedSession } from '../../api/routes';

/** Session, name, joined, left, minutes and earlier names. Spreadsheets of every locale read the times, `2026-12-27 14:05`, as dates. */
export function attendanceRows(sessions: readonly AttendedSession[], timeZone?: string): (string | number)[][] {
  const format = new Intl.DateTimeFormat('sv', { dateStyle: 'short', timeStyle: 'short', timeZone });
  const time = (seconds: number | null): string => (seconds === null ? '' : format.format(seconds * 1000));
  return sessions.flatMap(({ started_at, people }) =>
    people
      .toSorted((a, b) => a.name.localeCompare(b.name))
      .map(({ identity, name, earlier_names = [], joined_at, left_at, seconds }) => [
        time(started_at),
        name || identity,
        time(joined_at),
        time(left_at),
        Math.ceil(seconds / 60),
        earlier_names.join(', '),
      ]),
  );
}
