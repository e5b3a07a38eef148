// Saves attendance as a spreadsheet.
import type { AttendedSession } from '../api/routes';
import { saveText } from '../shared/save-file';
import { separatorOf, spreadsheet } from '../shared/spreadsheet';
import { attendanceRows } from './core/attendance';
import { t } from './text';

export function saveAttendance(title: string, sessions: readonly AttendedSession[]): void {
  const headings = [t('meetingStarted'), t('name'), t('joinTime'), t('leaveTime'), t('minutes'), t('earlierNames')];
  saveText(`${title} ${t('attendance')}.csv`, spreadsheet([headings, ...attendanceRows(sessions)], separatorOf(navigator.language)), 'text/csv');
}
