// Selects grid or speaker view and the large tile: the user's choice takes precedence over the host's, speakers and
// screen shares.
import type { Person } from './model';
import { tileId, tilesOf } from './model';
import { inSpotlight } from './spotlight';

export type View = 'grid' | 'speaker';

/** Shortest time that a speaker stays large, milliseconds: a shorter one makes the view flicker in a dialogue. */
export const SPEAKER_HOLD = 2000;

export interface StageState {
  /** The view that the user selected. */
  readonly chosen: View;
  /** A highlight forces the speaker view until it ends or the user switches to the grid. */
  readonly forced: boolean;
  readonly pinned: string | undefined;
  readonly speaker: string | undefined;
  /** Time of the last change of `speaker`, milliseconds. */
  readonly since: number;
  /** Tiles of shared screens and of the participant in the spotlight, the latest last. */
  readonly highlights: readonly string[];
  readonly page: number;
}

export const initialStage: StageState = {
  chosen: 'grid',
  forced: false,
  pinned: undefined,
  speaker: undefined,
  since: -SPEAKER_HOLD,
  highlights: [],
  page: 0,
};

export type StageEvent =
  | { readonly type: 'people'; readonly people: readonly Person[]; readonly now: number }
  | { readonly type: 'toggle-view' }
  | { readonly type: 'pin'; readonly tile: string }
  | { readonly type: 'page'; readonly page: number };

export const viewOf = (state: StageState): View => (state.forced || state.pinned ? 'speaker' : state.chosen);

export function stage(state: StageState, event: StageEvent): StageState {
  switch (event.type) {
    case 'people':
      return follow(state, event.people, event.now);
    case 'toggle-view':
      return viewOf(state) === 'grid'
        ? { ...state, chosen: 'speaker', page: 0 }
        : { ...state, chosen: 'grid', forced: false, pinned: undefined, page: 0 };
    case 'pin':
      return state.pinned === event.tile
        ? { ...state, pinned: undefined, page: 0 }
        : { ...state, pinned: event.tile, page: 0 };
    case 'page':
      return { ...state, page: Math.max(0, event.page) };
  }
}

function follow(state: StageState, people: readonly Person[], now: number): StageState {
  const chosen = inSpotlight(people);
  // A guest's screen does not replace that of a host.
  const isHostSharing = people.some((p) => p.screenOn && p.isHost);
  const current = [
    ...(chosen && !chosen.isLocal ? [tileId('camera', chosen.identity)] : []),
    ...people.filter((p) => p.screenOn && (p.isHost || !isHostSharing)).map((p) => tileId('screen', p.identity)),
  ];
  // In the order in which they started, not the order of `people`.
  const highlights = [...state.highlights.filter((id) => current.includes(id)), ...current.filter((id) => !state.highlights.includes(id))];
  const started = highlights.some((id) => !state.highlights.includes(id));
  const tiles = new Set(tilesOf(people).map(({ id }) => id));
  const pinned = state.pinned && tiles.has(state.pinned) ? state.pinned : undefined;
  const forced = highlights.length > 0 && (state.forced || started);
  const next = pickSpeaker(state, people, now);
  const moved = next !== state.speaker;
  return { ...state, highlights, pinned, forced, speaker: next, since: moved ? now : state.since };
}

/** The remote participant who speaks; after silence, the previous speaker. The user only when alone. */
function pickSpeaker(state: StageState, people: readonly Person[], now: number): string | undefined {
  const others = people.filter((p) => !p.isLocal);
  const current = people.find((p) => tileId('camera', p.identity) === state.speaker);
  const usable = current && !(current.isLocal && others.length > 0) ? current : undefined;
  if (usable?.speaking) return state.speaker;
  if (usable && now - state.since < SPEAKER_HOLD) return state.speaker;
  const speaking = others.filter((p) => p.speaking).sort((a, b) => b.lastSpokeAt - a.lastSpokeAt)[0];
  const next = speaking ?? usable ?? [...others].sort((a, b) => b.lastSpokeAt - a.lastSpokeAt)[0] ?? people[0];
  return next && tileId('camera', next.identity);
}

/** The large tile of the speaker view: pinned, else the latest highlight, else the speaker. */
export function largeTile(state: StageState): string | undefined {
  return state.pinned ?? state.highlights.at(-1) ?? state.speaker;
}
