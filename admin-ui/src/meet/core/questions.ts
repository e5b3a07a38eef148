// The questions of a webinar.

export interface Question {
  readonly id: string;
  readonly text: string;
  readonly author: string;
  /** The author's identity, for hosts only. */
  readonly identity: string | null;
  readonly answered: boolean;
  readonly votes: number;
  /** Whether the user has upvoted the question. */
  readonly voted: boolean;
}

/** Longest question that the server accepts, characters. */
export const QUESTION_MAX = 500;

/** The questions in the order of `ids`, followed by the others. */
export function inOrder(questions: readonly Question[], ids: readonly string[]): Question[] {
  const place = ({ id }: Question): number => (ids.includes(id) ? ids.indexOf(id) : ids.length);
  return questions.toSorted((a, b) => place(a) - place(b));
}
