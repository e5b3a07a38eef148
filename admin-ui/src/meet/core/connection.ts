// The connection state and the banner that shows it.

import { t } from '../text';

export type Link = 'connecting' | 'up' | 'signal' | 'full' | 'down';

export interface Banner {
  readonly tone: 'warning' | 'danger' | 'good';
  readonly text: string;
}

export interface ConnectionState {
  readonly link: Link;
  /** Time of the recovery after an interruption, milliseconds; `undefined` without one. */
  readonly restoredAt: number | undefined;
  /** Time at which the user was sent to another room, milliseconds. The client reconnects for that. */
  readonly movedAt?: number;
  /** Time since which sound and video have had no way to the server, milliseconds. */
  readonly cutAt?: number | undefined;
  /** The browser reports that the device has no network. */
  readonly isOffline?: boolean;
}

export const initialConnection: ConnectionState = { link: 'connecting', restoredAt: undefined };

/** Time for which the recovery is shown, milliseconds. */
export const RESTORED_SHOWN = 2500;

/** An interruption within this time after a move is part of the move, milliseconds. */
const MOVE_MS = 10_000;

/** Time without a way for media after which the failure is not that of one node, milliseconds. */
const CUT_OFF_MS = 5000;

const isMoving = ({ movedAt }: ConnectionState, now: number): boolean => movedAt !== undefined && now - movedAt < MOVE_MS;

export const moved = ({ link }: ConnectionState, now: number): ConnectionState => ({ link, restoredAt: undefined, movedAt: now });

export function connection(state: ConnectionState, link: Link, now: number): ConnectionState {
  if (link === state.link) return state;
  const interrupted = state.link === 'signal' || state.link === 'full';
  return { ...state, link, restoredAt: link === 'up' && interrupted && !isMoving(state, now) ? now : undefined };
}

/** Adds an observation of the media's way and of the device's network. */
export function observed(state: ConnectionState, hasMedia: boolean, isOffline: boolean, now: number): ConnectionState {
  const cutAt = hasMedia || state.link === 'connecting' || state.link === 'down' ? undefined : (state.cutAt ?? now);
  return cutAt === state.cutAt && isOffline === (state.isOffline ?? false) ? state : { ...state, cutAt, isOffline };
}

/** Why the user is cut off from the others, who then neither see nor hear the user. */
export function cutOff({ link, cutAt, isOffline }: ConnectionState, now: number): 'youAreOffline' | 'meetingUnreachable' | 'mediaCut' | undefined {
  // Browsers also report a local network without a gateway as offline, in which the meeting may work.
  if (isOffline && (cutAt !== undefined || link === 'signal' || link === 'full')) return 'youAreOffline';
  if (cutAt === undefined || now - cutAt < CUT_OFF_MS) return undefined;
  return link === 'up' ? 'mediaCut' : 'meetingUnreachable';
}

export function bannerOf(state: ConnectionState, now: number): Banner | undefined {
  const reason = cutOff(state, now);
  if (reason) return { tone: 'danger', text: t(reason) };
  if (isMoving(state, now) && (state.link === 'signal' || state.link === 'full')) return { tone: 'good', text: t('changingRooms') };
  switch (state.link) {
    case 'signal':
      return { tone: 'warning', text: t(state.cutAt === undefined ? 'reconnecting' : 'reconnectingMedia') };
    case 'full':
      return { tone: 'warning', text: t('reconnectingMedia') };
    case 'up':
      return state.restoredAt !== undefined && state.cutAt === undefined && now - state.restoredAt < RESTORED_SHOWN
        ? { tone: 'good', text: t('connectedAgain') }
        : undefined;
    default:
      return undefined;
  }
}
