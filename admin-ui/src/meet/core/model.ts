// The model of a meeting, independent of the LiveKit client and the DOM.
import type { Lock } from '../../api/room';

export type Quality = 'excellent' | 'good' | 'poor' | 'lost' | 'unknown';

/** A video that can be attached to a <video> element; `key` changes with its track. */
export interface Picture {
  readonly key: string;
  /** Width divided by height, as the publisher has announced it. */
  readonly aspect?: number | undefined;
  /** The server sends no frames for now, because it or the line is overloaded. */
  readonly isPaused?: boolean;
  attach(element: HTMLVideoElement): void;
  detach(element: HTMLVideoElement): void;
}

export interface Person {
  readonly identity: string;
  /** The name for lists and tiles, with a number if somebody else has the same one. */
  readonly name: string;
  /** The name without that number, if it has one. */
  readonly plainName?: string | undefined;
  /** Address of a picture. */
  readonly avatar?: string | undefined;
  readonly isLocal: boolean;
  readonly isHost: boolean;
  /** A host whose role another host has given, and can take back. */
  readonly isCohost?: boolean;
  /** An encoder such as OBS, whose picture may have text at its edges. */
  readonly isEncoder?: boolean;
  readonly isPhone?: boolean;
  readonly isAgent?: boolean;
  /** A viewer of a webinar, who has no tile and no devices. */
  readonly isViewer?: boolean;
  /** The locks that apply to the participant. */
  readonly locks: readonly Lock[];
  /** Milliseconds since the epoch. */
  readonly joinedAt: number;
  readonly micOn: boolean;
  /** `false` while a host keeps the participant muted. */
  readonly mayUnmute: boolean;
  /** A value that changes each time that a host asks the participant to unmute. */
  readonly unmuteRequest?: string | undefined;
  readonly cameraOn: boolean;
  readonly screenOn: boolean;
  readonly speaking: boolean;
  /** Milliseconds since the epoch; 0 = has not spoken yet. */
  readonly lastSpokeAt: number;
  /** Time at which the hand was raised, milliseconds since the epoch; 0 = not raised. */
  readonly handAt: number;
  /** Time at which a host chose to show the participant large to everyone, milliseconds since the epoch; 0 = not chosen. */
  readonly spotlightAt: number;
  readonly quality: Quality;
  readonly camera: Picture | undefined;
  readonly screen: Picture | undefined;
}

export type TileKind = 'camera' | 'screen';

export interface Tile {
  /** `camera:IDENTITY` or `screen:IDENTITY`, constant while the participant is in the room. */
  readonly id: string;
  readonly kind: TileKind;
  readonly person: Person;
}

export const tileId = (kind: TileKind, identity: string): string => `${kind}:${identity}`;

/** The tiles of shared screens, then the camera tiles, both in the order of `people`. */
export function tilesOf(people: readonly Person[]): Tile[] {
  const screens = people.filter((p) => p.screenOn);
  return [
    ...screens.map((person): Tile => ({ id: tileId('screen', person.identity), kind: 'screen', person })),
    ...people.map((person): Tile => ({ id: tileId('camera', person.identity), kind: 'camera', person })),
  ];
}
