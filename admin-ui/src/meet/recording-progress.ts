// The reason why a recording cannot be watched yet.
import { inWords, percent } from './core/format';
import type { SharedRecording } from './core/recordings';
import { currentLocale, t } from './text';

export function progressText({ state, done, minutesLeft }: Pick<SharedRecording, 'state' | 'done' | 'minutesLeft'>): string {
  if (state === 'recording') return t('recordingRunning');
  if (state === 'failed') return t('recordingFailed');
  if (minutesLeft !== undefined) return t('recordingReadyIn', { time: inWords(minutesLeft, 'minute', currentLocale()) });
  return done === undefined ? t('recordingPreparing') : t('recordingPrepared', { share: percent(done, currentLocale()) });
}
