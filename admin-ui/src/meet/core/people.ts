// The list of participants between two updates.
import type { Person } from './model';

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
