// Locks, with which hosts restrict what others may do. The server enforces them.
import type { Lock } from '../../api/room';

export const LOCKS = [
  'chat',
  'public_chat',
  'private_chat',
  'files',
  'polls',
  'screen',
  'camera',
  'notes',
  'whiteboard',
  'other_cameras',
  'people',
] as const satisfies Lock[];

const AT_SERVER: readonly Lock[] = ['files', 'polls', 'notes', 'whiteboard'];

/** The locks whose features a meeting has. */
export const locksOfMeeting = (isEncrypted: boolean): readonly Lock[] => LOCKS.filter(lock => !isEncrypted || !AT_SERVER.includes(lock));

/** For each lock, the texts of its switch and of the notice for people to whom it applies. */
export const LOCK_TEXTS = {
  chat: { allow: 'allowChat', notice: 'chatLocked' },
  public_chat: { allow: 'allowPublicChat', notice: 'publicChatLocked' },
  private_chat: { allow: 'allowPrivateChat', notice: 'privateChatLocked' },
  files: { allow: 'allowFiles', notice: 'filesLocked' },
  polls: { allow: 'allowPolls', notice: 'pollsLocked' },
  screen: { allow: 'allowScreen', notice: 'screenLocked' },
  camera: { allow: 'allowCamera', notice: 'cameraLocked' },
  notes: { allow: 'allowNotes', notice: 'notesLocked' },
  whiteboard: { allow: 'allowWhiteboard', notice: 'whiteboardLocked' },
  other_cameras: { allow: 'allowOtherCameras', notice: 'otherCamerasLocked' },
  people: { allow: 'allowPeople', notice: 'peopleLocked' },
} as const satisfies Record<Lock, object>;

/** The lock that forbids a chat message to `recipient`, or without one to everyone. */
export function chatLock(locks: readonly Lock[], recipient: { readonly isHost: boolean } | undefined): Lock | undefined {
  if (locks.includes('chat')) return 'chat';
  if (recipient?.isHost) return undefined;
  return locks.find(lock => lock === (recipient ? 'private_chat' : 'public_chat'));
}

const NONE: readonly Lock[] = [];

/** The locks in a participant's attribute `starling.locks`. */
export const locksOf = (attribute: string | undefined): readonly Lock[] =>
  attribute ? LOCKS.filter(lock => attribute.split(',').includes(lock)) : NONE;
