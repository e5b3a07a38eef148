// The data that the server keeps of the meeting, and for how long.
import type { Kept } from '../api/routes';
import { currentLocale, t } from './text';

export const retention = $state<{ kept: Kept | null; isEncrypted: boolean }>({ kept: null, isEncrypted: false });

export const keepsContent = (): boolean => typeof retention.kept?.content_s === 'number';

function period(seconds: number): string {
  if (seconds === 0) return t('untilDeleted');
  const [unit, length] = seconds > 3 * 86_400 || seconds % 86_400 === 0 ? ['day', 86_400] : seconds >= 3600 ? ['hour', 3600] : ['minute', 60];
  return Math.ceil(seconds / length).toLocaleString(currentLocale(), { style: 'unit', unit, unitDisplay: 'long' });
}

export function keptText({ content_s, attendance_s, recordings_s, files_s }: Kept): string {
  if (retention.isEncrypted) return t('keptAttendance', { attendance: period(attendance_s) });
  const periods = { attendance: period(attendance_s), files: period(files_s), recordings: period(recordings_s) };
  if (content_s === null) return t('keptData', periods);
  return `${t('keptContent', { period: period(content_s) })} ${t('keptOtherData', periods)}`;
}
