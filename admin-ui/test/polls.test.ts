import { expect, test } from 'vitest';
import type { Poll } from '../src/api/room';
import { openVotes, share } from '../src/meet/core/polls';

const poll = (change: Partial<Poll>): Poll => ({
  id: 'a',
  created_at_ms: 0,
  author: 'Ada',
  question: 'Lunch?',
  options: ['Soup', 'Rice'],
  anonymous: false,
  multiple: false,
  secret: false,
  closed: false,
  manages: false,
  choices: null,
  voters: 0,
  results: null,
  ...change,
});

test('counts the open polls without a vote of the user', () => {
  expect(openVotes([poll({}), poll({ choices: [0] }), poll({ closed: true }), poll({ manages: true })])).toBe(1);
});

test('an option without voters has no share', () => {
  expect(share(poll({ results: [] }), 0)).toBe(0);
  expect(share(poll({ voters: 4, results: [{ votes: 1, names: [] }] }), 0)).toBe(0.25);
});
