// The field for a room follows links and titles, and takes only other text for the name of a room.
import { expect, it } from 'vitest';
import { destinationOf } from '../src/meet/core/destination';

const BASE = 'https://meet.example.org/video';
const LINK = `${BASE}/m/kqzt/aMo5MAJOoCJRk1c8h2vXbA`;
const weekly = { room: 'kqzt', title: 'Weekly\nteam sync' };
const read = (text: string) => destinationOf(text, [weekly], BASE);

it.each([LINK, `<${LINK}>`, LINK.slice(8), LINK.slice(BASE.length), `Agenda: https://example.org/p/1 Join: ${LINK} Bye`])('follows %s', text => {
  expect(read(text)).toEqual({ kind: 'link', url: LINK });
});

it.each([' weekly  TEAM sync', 'KQZT'])('finds the own meeting for %s', text => {
  expect(read(text)).toEqual({ kind: 'meetings', meetings: [weekly] });
});

it('tells other links from names', () => {
  expect(read('https://example.org/j/123').kind).toBe('other-link');
  for (const text of ['maths 7b', 'v1.2/planning', 'javascript:alert(1)//m/a']) expect(read(text).kind).toBe('name');
});
