// The limits of polls, and their results as a table.
import type { CreatePollBody, Poll } from '../../api/room';

export type NewPoll = Omit<CreatePollBody, 'id'>;

/** The server's limits. */
export const OPTIONS_MAX = 20;
export const QUESTION_MAX = 500;
export const OPTION_MAX = 200;

/** Polls that wait for the user's vote. Those who run a poll are not expected to vote. */
export const openVotes = (polls: readonly Poll[]): number => polls.filter((poll) => !poll.closed && !poll.manages && poll.choices === null).length;

/** Share of the voters who chose the option, 0 to 1. */
export const share = (poll: Poll, index: number): number => (poll.results?.[index]?.votes ?? 0) / Math.max(1, poll.voters);

/** Rows for a spreadsheet, one for each option: question, option, votes and names. */
export function pollRows(polls: readonly Poll[]): (string | number)[][] {
  return polls.flatMap(({ question, options, results }) => options.map((option, index) => [question, option, results?.[index]?.votes ?? '', results?.[index]?.names.join(', ') ?? '']));
}
