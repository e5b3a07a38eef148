// The screen that the meeting page shows. `main.ts` decides about it.
import type { LocalTrack } from 'livekit-client';
import type { Entrance } from '../../api/routes';
import type { KeyProblem } from '../encryption/key-store';
import type { EntryProblem } from '../entry';
import type { RecordingLinks } from '../recording-links';
import type { Admission } from '../session';
import type { Lobby } from './lobby.svelte';
import type { Meeting } from './meeting.svelte';

/** The login of the user, on a server that has logins. */
export interface Account {
  /** Name of the user who has logged in. */
  readonly user: string | null;
  readonly logIn: () => void;
  readonly logOut: () => void;
}

export interface LoginScreen {
  /** Why the user cannot join; `undefined` if the user only wants to log in. */
  readonly problem: EntryProblem | undefined;
  /** The address names no meeting, so the user is probably a host. */
  readonly isAtStart: boolean;
  readonly entry: Entrance;
  /** The failure of a login at the OpenID Connect provider. */
  readonly failure: 'loginFailed' | 'loginRefused' | undefined;
  readonly loggedIn: () => void;
  /** Leads back to the lobby, if the user may join without a login. */
  readonly back: (() => void) | undefined;
  /** The user has left a meeting or its waiting room to log in, and `back` leads there. */
  readonly isInterruption: boolean;
}

export interface StartScreen {
  readonly account: Account;
  readonly isDemo: boolean;
  /** Leads to the lobby of a room whose name the user has typed. */
  readonly join: (room: string) => void;
}

export interface WaitingScreen {
  readonly admission: Admission;
  readonly name: string;
  readonly title: string;
  /** Tracks of the lobby; they belong to the meeting later. */
  readonly tracks: readonly LocalTrack[];
  readonly leave: () => void;
  /** Leaves the waiting room to log in, for a guest who may be a host. */
  readonly logIn?: (() => void) | undefined;
  /** Name of the user who has logged in, but is no host here. */
  readonly user?: string | undefined;
  /** Reports whether the meeting lacks a host, until the returned function is called. */
  readonly watchHosts?: (report: (isStranded: boolean) => void) => () => void;
}

export interface KeyScreen {
  readonly problem: KeyProblem;
  /** Called when the page's address has another key. */
  readonly entered: () => void;
}

export interface FarewellScreen {
  /** The name of LiveKit's DisconnectReason. */
  readonly reason: string | undefined;
  readonly recordings: RecordingLinks | undefined;
  readonly rejoin: () => void;
  /** Leads to the start; people from an application have none. */
  readonly back: (() => void) | undefined;
  /** The application to which the page returns. */
  readonly returnUrl?: string | undefined;
}

export type Screen =
  | ({ readonly kind: 'login' } & LoginScreen)
  | ({ readonly kind: 'start' } & StartScreen)
  | ({ readonly kind: 'key' } & KeyScreen)
  | { readonly kind: 'check' }
  | { readonly kind: 'lobby'; readonly lobby: Lobby; readonly account: Account | undefined }
  | ({ readonly kind: 'waiting' } & WaitingScreen)
  | { readonly kind: 'meeting'; readonly meeting: Meeting }
  | ({ readonly kind: 'farewell' } & FarewellScreen);

let current = $state.raw<Screen>();

export const currentScreen = (): Screen | undefined => current;

export function showScreen(screen: Screen): void {
  current = screen;
}
