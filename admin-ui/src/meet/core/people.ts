// The list of participants between two updates.
import type { Person } from './model';
import type { Label } from './namesakes';

function isSame(a: Person, b: Person): boolean {
  return (Object.keys(a) as (keyof Person)[]).every(key => {
    if (key === 'camera' || key === 'screen') return a[key]?.key === b[key]?.key && a[key]?.isPaused === b[key]?.isPaused;
    return key === 'locks' ? a.locks.join() === b.locks.join() : a[key] === b[key];
  });
}

/** `next`, with the previous objects for participants who have not changed: their tiles and rows are then not updated. */
export function keepUnchanged(previous: readonly Person[], next: readonly Person[]): readonly Person[] {
  const known = new Map(previous.map(person => [person.identity, person]));
  const people = next.map(person => {
    const before = known.get(person.identity);
    return before && isSame(before, person) ? before : person;
  });
  return people.length === previous.length && people.every((person, index) => person === previous[index]) ? previous : people;
}

export const isPublishing = ({ micOn, cameraOn, screenOn }: Person): boolean => micOn || cameraOn || screenOn;

export interface Presentation {
  readonly label: Label;
  /** The user receives nothing, so the qualities and speakers are outdated. */
  readonly isCutOff: boolean;
  readonly savesData: boolean;
}

/** A participant as this page shows it. The server pauses a camera that no tile shows. */
export function presented(person: Person, { label, isCutOff, savesData }: Presentation): Person {
  const name = label(person);
  return {
    ...person,
    name,
    plainName: name === person.name ? undefined : person.name,
    quality: isCutOff ? (person.isLocal ? 'lost' : 'unknown') : person.quality,
    speaking: person.speaking && !isCutOff,
    camera: savesData && !person.isLocal ? undefined : person.camera,
  };
}

/** The people to whom the only host can hand over, the earliest first. None while another host is there. */
export function successors(people: readonly Person[]): Person[] {
  const others = people.filter(({ isLocal, isPhone, isEncoder, isAgent }) => !isLocal && !isPhone && !isEncoder && !isAgent);
  return others.some(({ isHost }) => isHost) ? [] : others.sort((a, b) => a.joinedAt - b.joinedAt);
}
