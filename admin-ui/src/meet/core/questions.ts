// The questions of a webinar.
import type { Question } from '../../api/room';

/** Longest question that the server accepts, characters. */
export const QUESTION_MAX = 500;

/** The questions in the order of `ids`, followed by the others. */
export function inOrder(questions: readonly Question[], ids: readonly string[]): Question[] {
  const place = ({ id }: Question): number => (ids.includes(id) ? ids.indexOf(id) : ids.length);
  return questions.toSorted((a, b) => place(a) - place(b));
}
