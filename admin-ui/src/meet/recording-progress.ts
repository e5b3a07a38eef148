// The reason why a recording cannot be watched yet.
import { percent } from './core/format';
import type { SharedRecording } from './core/recordings';
import { currentLocale, t } from './text';

export function progressText({ state, done }: Pick<SharedRecording, 'state' | 'done'>): string {
  if (state === 'recording') return t('recordingRunning');
  if (state === 'failed') return t('recordingFailed');
  return done === undefined ? t('recordingPreparing') : t('recordingPrepared', { share: percent(done, currentLocale()) });
}
