import type { Person } from '../src/meet/core/model';

export function person(identity: string, change: Partial<Person> = {}): Person {
  return {
    identity,
    name: identity,
    isLocal: identity === 'me',
    isHost: false,
    locks: [],
    joinedAt: 0,
    micOn: true,
    mayUnmute: true,
    cameraOn: true,
    screenOn: false,
    speaking: false,
    lastSpokeAt: 0,
    handAt: 0,
    spotlightAt: 0,
    quality: 'unknown',
    camera: undefined,
    screen: undefined,
    ...change,
  };
}
