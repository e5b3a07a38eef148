import { describe, expect, it } from 'vitest';
import type { Question } from '../src/api/room';
import { inOrder } from '../src/meet/core/questions';
import { initialStage } from '../src/meet/core/stage';
import { placeTiles } from '../src/meet/core/tile-places';
import { person } from './people';

const question = (id: string): Question => ({ id, text: id, author: 'A', identity: null, answered: false, votes: 0, voted: false });

describe('a webinar', () => {
  it('keeps a held order of questions, with new ones at the end', () => {
    const questions = ['new', 'b', 'a'].map(question);
    expect(inOrder(questions, ['a', 'deleted', 'b']).map(({ id }) => id)).toEqual(['a', 'b', 'new']);
    expect(inOrder(questions, [])).toEqual(questions);
  });
  it('has no tiles for viewers, and no vacancy beside a single speaker', () => {
    const place = (...people: ReturnType<typeof person>[]) => placeTiles(initialStage, people, [], { width: 1200, height: 600 }, 9);
    const viewer = person('me', { isViewer: true });
    const { tiles, vacancy } = place(viewer, person('host'));
    expect([tiles.map(({ id }) => id), vacancy]).toEqual([['camera:host'], undefined]);
    expect(place(viewer).tiles).toEqual([]);
  });
});
