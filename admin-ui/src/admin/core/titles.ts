// Rooms by the titles of their meetings. Pure.
import type { Room } from '../api/types';
import { publicName } from './subroom';

/** Titles of the running meetings, by room name. */
export type Titles = ReadonlyMap<string, string>;

export function titlesOf(rooms: Record<string, Room>): Titles {
  const titles = new Map<string, string>();
  for (const { name, title } of Object.values(rooms)) {
    if (title) titles.set(name, title);
  }
  return titles;
}

/** `Maths 7B` or `Maths 7B, subroom`; the name stands in for a missing title. */
export function labelOfPart(name: string, title: string | null | undefined): string {
  const whole = publicName(name);
  const label = title ?? whole;
  return whole === name ? label : `${label}, subroom`;
}

/** The label of a running room or subroom. */
export function roomLabel(name: string, titles: Titles): string {
  return labelOfPart(name, titles.get(publicName(name)));
}
