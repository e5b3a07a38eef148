// Spreadsheets, attendance, colours, locks and the list of people.
import { describe, expect, it } from 'vitest';
import { accentColours, contrast } from '../src/meet/core/accent';
import { attendanceRows } from '../src/meet/core/attendance';
import { linkify } from '../src/meet/core/chat';
import { bannerOf, connection, initialConnection, moved } from '../src/meet/core/connection';
import { initials, size } from '../src/meet/core/format';
import { locksOf } from '../src/meet/core/locks';
import { inviteLink } from '../src/meet/core/params';
import { keepUnchanged } from '../src/meet/core/people';
import { initialStage, largeTile, stage } from '../src/meet/core/stage';
import { roomChannel } from '../src/meet/room-channel';
import type { SharedState } from '../src/meet/shared-state';
import { placeMenu } from '../src/shared/controls/menu';
import { separatorOf, spreadsheet } from '../src/shared/spreadsheet';
import { person } from './people';

describe('a spreadsheet', () => {
  it('has a byte order mark, quoted texts and plain numbers', () => {
    expect(
      spreadsheet(
        [
          ['a "b"', 2],
          ['Zoë', ''],
        ],
        ';',
      ),
    ).toBe('\uFEFF"a ""b""";2\r\n"Zoë";""\r\n');
  });
  it('has no formula, whichever separator the reader expects', () => {
    const texts = ['=1+1', 'pizza;=1+1;', 'a,+1', 'a\t@x', 'a\n-1', 'a;"=1', ' =1', 'a;;=1', '＝1'];
    for (const written of [',', ';'] as const) {
      const cells = spreadsheet([texts], written).split(/[,;\t\r\n]/);
      expect(cells.filter(cell => /^[\uFEFF"\s]*[=+\-@＝]/.test(cell))).toEqual([]);
    }
  });
  it('has semicolons where the comma is the decimal separator', () => {
    expect(['en-GB', 'de-DE', 'de-CH', 'fr', 'ja'].map(separatorOf)).toEqual([',', ';', ',', ';', ',']);
  });
});

it('attendance has local times, and counts a started minute', () => {
  const people = [
    { identity: 'z', name: 'Zoë', earlier_names: ['Z', 'Zoe'], joined_at: 1_800_000_060, left_at: null, seconds: 61 },
    { identity: 'app-7', name: '', earlier_names: [], joined_at: 1_800_000_000, left_at: 1_800_002_700, seconds: 2700 },
  ];
  expect(attendanceRows([{ started_at: 1_800_000_000, ended_at: null, people }], 'Europe/Berlin')).toEqual([
    ['2027-01-15 09:00', 'app-7', '2027-01-15 09:00', '2027-01-15 09:45', 45, ''],
    ['2027-01-15 09:00', 'Zoë', '2027-01-15 09:01', '', 2, 'Z, Zoe'],
  ]);
});

it.each(['#ffff00', '#ffffff', '#000000', '#1fb58f'])('text stays legible with the colour %s', colour => {
  const { '--accent': accent = '', '--accent-fill': fill = '' } = accentColours(colour);
  const parts = (text: string) => (text.match(/\d+/g) ?? []).map(Number);
  expect(contrast(parts(fill), [255, 255, 255])).toBeGreaterThanOrEqual(4.5);
  expect(contrast(parts(accent).slice(0, 3), [243, 245, 248])).toBeGreaterThanOrEqual(4.5);
  expect(contrast(parts(accent).slice(3), [23, 27, 34])).toBeGreaterThanOrEqual(4.5);
});

it('Arabic initials do not join, and leave out the article', () => {
  expect([initials('ليلى الحسن'), initials('ليلى أحمد'), initials('Ada Lovelace')]).toEqual(['ل\u200Cح', 'ل\u200Cأ', 'AL']);
});

it('small sizes are in words', () => {
  expect([1, 17, 1700].map(bytes => size(bytes, 'en'))).toEqual(['1 byte', '17 bytes', '2 kB']);
});

it('an invite link keeps the case of the typed name, but not a stored title', () => {
  expect(inviteLink('https://a.test', 'maths 7b', true, 'Maths 7B')).toBe('https://a.test/m/Maths%207B');
  expect(inviteLink('https://a.test', 'x7k2', true, 'Maths 7B')).toBe('https://a.test/m/x7k2');
});

it('unknown locks are ignored', () => {
  expect([locksOf('notes,later,chat'), locksOf(undefined)]).toEqual([['chat', 'notes'], []]);
});

it('unchanged participants keep their objects', () => {
  const before = [person('a'), person('b')];
  expect(keepUnchanged(before, [person('a'), person('b')])).toBe(before);
  const after = keepUnchanged(before, [person('a'), person('b', { locks: ['chat'] })]);
  expect([after[0] === before[0], after[1]?.locks]).toEqual([true, ['chat']]);
});

it('a move to another room is no interruption, but a later one is', () => {
  const moving = connection(moved(connection(initialConnection, 'up', 0), 1000), 'full', 1100);
  const arrived = connection(moving, 'up', 2000);
  expect([bannerOf(moving, 1200)?.text, bannerOf(arrived, 2100)]).toEqual(['Switching rooms…', undefined]);
  expect(bannerOf(connection(connection(arrived, 'full', 60_000), 'up', 61_000), 61_100)?.text).toBe("You're back online.");
});

it("a room's channel passes on no events after a move", () => {
  const listeners = new Set<(event: unknown) => void>();
  const on = (_: string, listener: (event: unknown) => void) => {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  };
  let isCurrent = true;
  const channel = roomChannel(
    { on } as SharedState,
    () => Promise.reject(),
    () => isCurrent,
  );
  const seen: unknown[] = [];
  channel.on('documents', event => seen.push(event));
  for (const event of ['main', 'breakout']) {
    for (const listener of listeners) listener(event);
    isCurrent = false;
  }
  channel.close();
  expect([seen, listeners.size]).toEqual([['main'], 0]);
});

it('a menu opens above a button at the bottom, and stays in the window', () => {
  const [menu, phone] = [
    { width: 240, height: 300 },
    { width: 390, height: 844 },
  ];
  expect(placeMenu({ x: 340, y: 100, width: 36, height: 36 }, menu, phone)).toEqual({ x: 144, y: 142 });
  expect(placeMenu({ x: 0, y: 780, width: 36, height: 36 }, menu, phone)).toEqual({ x: 6, y: 474 });
});

it("a guest's screen does not replace that of a host, unless the user pins it", () => {
  const [teacher, pupil] = [person('teacher', { isHost: true, screenOn: true }), person('pupil', { screenOn: true })];
  const both = [[teacher], [teacher, pupil]].reduce((state, people) => stage(state, { type: 'people', people, now: 0 }), initialStage);
  expect(largeTile(both)).toBe('screen:teacher');
  const pinned = stage(stage(both, { type: 'pin', tile: 'screen:pupil' }), { type: 'people', people: [teacher, pupil], now: 1 });
  expect(largeTile(pinned)).toBe('screen:pupil');
});

it('a link keeps its own closing bracket', () => {
  const links = (text: string) => linkify(text).flatMap(({ href }) => href ?? []);
  expect(links('(see https://a.test/Fraction_(mathematics)). Or (https://a.test/x)')).toEqual([
    'https://a.test/Fraction_(mathematics)',
    'https://a.test/x',
  ]);
});
