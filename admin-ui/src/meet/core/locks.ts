// Locks, with which hosts restrict what others may do. The server enforces them.
import type { Lock } from '../../api/room';

export const LOCKS = ['chat', 'private_chat', 'screen', 'camera', 'notes', 'whiteboard', 'other_cameras', 'people'] as const satisfies Lock[];

/** For each lock, the texts of its switch and of the notice for people to whom it applies. */
export const LOCK_TEXTS = {
  chat: { allow: 'allowChat', notice: 'chatLocked' },
  private_chat: { allow: 'allowPrivateChat', notice: 'privateChatLocked' },
  screen: { allow: 'allowScreen', notice: 'screenLocked' },
  camera: { allow: 'allowCamera', notice: 'cameraLocked' },
  notes: { allow: 'allowNotes', notice: 'notesLocked' },
  whiteboard: { allow: 'allowWhiteboard', notice: 'whiteboardLocked' },
  other_cameras: { allow: 'allowOtherCameras', notice: 'otherCamerasLocked' },
  people: { allow: 'allowPeople', notice: 'peopleLocked' },
} as const satisfies Record<Lock, object>;

const NONE: readonly Lock[] = [];

/** The locks in a participant's attribute `starling.locks`. */
export const locksOf = (attribute: string | undefined): readonly Lock[] =>
  attribute ? LOCKS.filter(lock => attribute.split(',').includes(lock)) : NONE;
