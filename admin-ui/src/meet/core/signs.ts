// Whether a room is recorded or streamed, and the sentences for it.
import type { LivePreview } from '../../api/room';
import { t } from '../text';

export type Signs = LivePreview;

export const NO_SIGNS: Signs = { recording: false, live: false };

/** Whether a recording or a stream has started or resumed. */
export const hasStarted = (before: Signs, now: Signs): boolean => (now.recording && !before.recording) || (now.live && !before.live);

export function meetingSigns({ recording, live }: Signs): string {
  if (recording) return t(live ? 'meetingIsRecordedAndLive' : 'meetingIsRecorded');
  return live ? t('meetingIsLive') : '';
}

/** For people in a breakout room. */
export function mainRoomSigns({ recording, live }: Signs): string {
  return [recording && t('mainRoomIsRecorded'), live && t('mainRoomIsLive')].filter(Boolean).join(' ');
}
