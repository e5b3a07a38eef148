// Error messages that tell the user what to do.
import type { FileLimits } from '../../api/routes';
import { currentLocale, type Key, t } from '../text';
import { size } from './format';

export type DeviceKind = 'camera' | 'microphone' | 'screen' | 'speaker';

const DEVICE_PROBLEMS = {
  NotAllowedError: 'deviceBlocked',
  PermissionDeniedError: 'deviceBlocked',
  NotFoundError: 'deviceMissing',
  DevicesNotFoundError: 'deviceMissing',
  NotReadableError: 'deviceBusy',
  TrackStartError: 'deviceBusy',
  AbortError: 'deviceBusy',
  OverconstrainedError: 'deviceGone',
  InsecureContext: 'deviceInsecure',
  BackgroundFailed: 'backgroundFailed',
  BackgroundSlow: 'backgroundSlow',
} as const satisfies Record<string, Key>;

/** `errorName` is the name of the DOMException that getUserMedia, getDisplayMedia or setSinkId throws. */
export function deviceProblem(kind: DeviceKind, errorName: string): string {
  const key = (DEVICE_PROBLEMS as Partial<Record<string, (typeof DEVICE_PROBLEMS)[keyof typeof DEVICE_PROBLEMS]>>)[errorName] ?? 'deviceFailed';
  return kind === 'screen' && key === 'deviceBlocked' ? t('sharingNotAllowed') : t(key, { device: t(kind) });
}

/** Checks a file before its upload; returns the error message, if any. */
export function fileProblem(file: { readonly name: string; readonly size: number }, limits: FileLimits): string | undefined {
  const ending = /\.([^.]+)$/.exec(file.name)?.[1]?.toLowerCase() ?? '';
  if (limits.types.length > 0 && !limits.types.includes(ending)) return t('fileType', { file: file.name, types: limits.types.join(', ') });
  if (file.size > limits.bytes_max) return t('fileTooLarge', { file: file.name, size: size(limits.bytes_max, currentLocale()) });
  return undefined;
}

export interface JoinFailure {
  /** Name of LiveKit's ConnectionErrorReason, or "Other". */
  readonly reason: string;
  readonly status?: number | undefined;
  readonly message: string;
}

export function joinProblem(failure: JoinFailure): string {
  const message = failure.message.toLowerCase();
  const says = (...parts: string[]): boolean => parts.some((part) => message.includes(part));
  if (says('requested room does not exist')) return t('noSuchRoom');
  if (says('for the rest of this meeting')) return t('banned');
  if (says('expired')) return t('tokenExpired');
  if (failure.status === 429 || says('max participants', 'room is full', 'participants exceeded')) return t('roomFull');
  if (failure.status === 401) return t('tokenRefused');
  if (failure.status === 403) return t('notAllowed');
  if (says('room name length')) return t('roomNameTooLong');
  if (says('participant name length', 'identity length')) return t('yourNameTooLong');
  if (failure.status === 400) return t('requestRefused', { reason: clean(failure.message) });
  if (failure.status === 503) return t('serverBusy');
  switch (failure.reason) {
    case 'NotAllowed':
      return t('tokenRefused');
    case 'ServerUnreachable':
    case 'WebSocket':
    case 'ServiceNotFound':
      return t('serverUnreachable');
    case 'Timeout':
      return t('serverSlow');
    case 'LeaveRequest':
      return t('serverEndedJoin');
    case 'Cancelled':
      return t('joinCancelled');
    default:
      return says('could not establish pc connection', 'peer connection') ? t('mediaBlocked') : t('joinFailed', { reason: clean(failure.message) || t('noReason') });
  }
}

/** One line of at most 200 characters: the server's text has any length. */
const clean = (message: string): string => message.replace(/\s+/g, ' ').trim().slice(0, 200);

/** The page's own reason for a user who was removed from the waiting room. */
export const DENIED = 'DENIED';

/** The page's own reason for a user who lacks the key of a room that has turned out to be encrypted. */
export const WITHOUT_KEY = 'WITHOUT_KEY';

/** For each problem with the key of an encrypted meeting, the keys of its heading and its advice. */
export const KEY_TEXTS = {
  missing: ['keyMissingTitle', 'keyMissingText'],
  wrong: ['keyWrongTitle', 'keyWrongText'],
  unused: ['keyUnusedTitle', 'keyUnusedText'],
  browser: ['keyBrowserTitle', 'keyBrowserText'],
} as const;

export interface Farewell {
  readonly title: string;
  readonly text: string;
  readonly rejoin: boolean;
}

/** `reason` is the name of LiveKit's DisconnectReason. */
export function farewell(reason: string | undefined): Farewell {
  switch (reason) {
    case 'CLIENT_INITIATED':
      return { title: t('leftTitle'), text: t('leftText'), rejoin: true };
    case 'DUPLICATE_IDENTITY':
      return { title: t('elsewhereTitle'), text: t('elsewhereText'), rejoin: true };
    case 'SERVER_SHUTDOWN':
      return { title: t('stoppedTitle'), text: t('stoppedText'), rejoin: true };
    case 'PARTICIPANT_REMOVED':
      return { title: t('removedTitle'), text: t('removedText'), rejoin: false };
    case DENIED:
      return { title: t('deniedTitle'), text: t('deniedText'), rejoin: false };
    case WITHOUT_KEY:
      return { title: t('keyMissingTitle'), text: t('keyMissingText'), rejoin: true };
    case 'ROOM_DELETED':
      return { title: t('endedTitle'), text: t('endedByHost'), rejoin: false };
    case 'ROOM_CLOSED':
      return { title: t('endedTitle'), text: t('endedText'), rejoin: false };
    case 'JOIN_FAILURE':
      return { title: t('notJoinedTitle'), text: t('notJoinedText'), rejoin: true };
    case 'CONNECTION_TIMEOUT':
    case 'MEDIA_FAILURE':
      return { title: t('lostTitle'), text: t('lostMediaText'), rejoin: true };
    default:
      return { title: t('lostTitle'), text: t('lostText'), rejoin: true };
  }
}
