// Features of the meeting page besides audio, video and chat. Each has its own files; the meeting view knows this interface only.
import type { IconName } from '../../shared/icons';
import type { Person } from '../core/model';
import type { Session } from '../session';
import { breakouts } from './breakouts';
import { goLive } from './go-live';
import { streamFromObs } from './obs-dialog';
import { muteNotice } from './mute-notice';
import { pollsFeature } from './polls-panel';
import { documents } from './documents';
import { whoCanJoin } from './who-can-join';

/** An entry in the menu "Activities". */
export interface Activity {
  /** Name of the button's `data-activity`, constant for tests. */
  readonly name: string;
  readonly icon: IconName;
  readonly label: () => string;
  readonly isAvailable: () => boolean;
  /** Number of new things, such as polls without the user's vote. */
  readonly news?: () => number;
  readonly open: () => void;
}

/** A panel beside the stage; one at a time is open. */
export interface FeaturePanel {
  readonly name: string;
  readonly root: HTMLElement;
  focus(): void;
  /** Called when the panel is opened or closed. */
  shown?(open: boolean): void;
}

export interface Feature {
  readonly activities?: readonly Activity[];
  readonly panels?: readonly FeaturePanel[];
  /** Elements over the stage, for example captions or a whiteboard. */
  readonly overlays?: readonly HTMLElement[];
  /** Dialogs and other elements of the page. */
  readonly dialogs?: readonly HTMLElement[];
  /** Called after each change of the participants. */
  draw?(people: readonly Person[]): void;
  /** The Escape key; returns whether something was closed. */
  close?(): boolean;
  /** The meeting has ended for the user. */
  ended?(): void;
}

export interface FeatureContext {
  readonly session: Session;
  /** Draws the page again. */
  readonly changed: () => void;
  readonly inform: (text: string) => void;
  readonly problem: (text: string) => void;
  readonly confirm: (question: string, verb: string, act: () => void) => void;
  /** Opens a panel, or closes the open one. */
  readonly show: (panel: string | undefined) => void;
  /** The open panel. */
  readonly shown: () => string | undefined;
}

/** All features, in the order of the menu. */
const FEATURES: readonly ((context: FeatureContext) => Feature)[] = [
  pollsFeature,
  documents,
  whoCanJoin,
  breakouts,
  goLive,
  streamFromObs,
  muteNotice,
];

export const createFeatures = (context: FeatureContext): Feature[] => FEATURES.map((create) => create(context));
