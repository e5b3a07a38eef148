// Texts about a participant.
import type { Person, Quality } from '../../core/model';
import { type Key, t } from '../../text';

const QUALITY_TEXTS = {
  excellent: 'connectionExcellent',
  good: 'connectionGood',
  poor: 'connectionPoor',
  lost: 'connectionLost',
  unknown: 'connectionUnknown',
} as const satisfies Record<Quality, Key>;

export const qualityText = (quality: Quality): string => t(QUALITY_TEXTS[quality]);

export const displayName = ({ isLocal, name }: Person): string => (isLocal ? t('nameYou', { name }) : name);

/** The participant's devices, for screen readers. */
export function personState({ micOn, cameraOn, screenOn, speaking }: Person): string {
  const parts = [t(micOn ? 'micOn' : 'micOff'), t(cameraOn ? 'cameraOn' : 'cameraOff'), screenOn && t('sharesScreen'), speaking && t('speaking')];
  return parts.filter(Boolean).join(', ');
}
