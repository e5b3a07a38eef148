// The text for a failed request.
import { t } from './text';
import { ApiError } from './twirp';

export function requestProblem(error: unknown): string {
  if (!(error instanceof ApiError)) return t('serverUnreachable');
  if (error.code === 'meeting_running') return t('endMeetingFirst');
  if (error.code === 'recording_unfinished') return t('waitForRecording');
  return t('requestRefused', { reason: error.message });
}
