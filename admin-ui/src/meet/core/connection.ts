// The connection state and the banner that shows it.

import { t } from '../text';

export type Link = 'connecting' | 'up' | 'signal' | 'full' | 'down';

export interface Banner {
  readonly tone: 'warning' | 'good';
  readonly text: string;
}

export interface ConnectionState {
  readonly link: Link;
  /** Time of the recovery after an interruption, milliseconds; `undefined` without one. */
  readonly restoredAt: number | undefined;
  /** Time at which the user was sent to another room, milliseconds. The client reconnects for that. */
  readonly movedAt?: number;
}

export const initialConnection: ConnectionState = { link: 'connecting', restoredAt: undefined };

/** Time for which the recovery is shown, milliseconds. */
export const RESTORED_SHOWN = 2500;

/** An interruption within this time after a move is part of the move, milliseconds. */
const MOVE_MS = 10_000;

const isMoving = ({ movedAt }: ConnectionState, now: number): boolean => movedAt !== undefined && now - movedAt < MOVE_MS;

export const moved = ({ link }: ConnectionState, now: number): ConnectionState => ({ link, restoredAt: undefined, movedAt: now });

export function connection(state: ConnectionState, link: Link, now: number): ConnectionState {
  if (link === state.link) return state;
  const interrupted = state.link === 'signal' || state.link === 'full';
  return { ...state, link, restoredAt: link === 'up' && interrupted && !isMoving(state, now) ? now : undefined };
}

export function bannerOf(state: ConnectionState, now: number): Banner | undefined {
  if (isMoving(state, now) && (state.link === 'signal' || state.link === 'full')) return { tone: 'good', text: t('changingRooms') };
  switch (state.link) {
    case 'signal':
      return { tone: 'warning', text: t('reconnecting') };
    case 'full':
      return { tone: 'warning', text: t('reconnectingMedia') };
    case 'up':
      return state.restoredAt !== undefined && now - state.restoredAt < RESTORED_SHOWN
        ? { tone: 'good', text: t('connectedAgain') }
        : undefined;
    default:
      return undefined;
  }
}
