// Polls as the server sends them, and their results as a table.

export interface OptionResult {
  readonly votes: number;
  readonly names: readonly string[];
}

export interface Poll {
  readonly id: string;
  readonly created_at_ms: number;
  readonly author: string;
  readonly question: string;
  readonly options: readonly string[];
  readonly anonymous: boolean;
  readonly multiple: boolean;
  readonly secret: boolean;
  readonly closed: boolean;
  /** Whether the user may close and delete the poll. */
  readonly manages: boolean;
  /** The user's vote: indexes of options. */
  readonly choices: readonly number[] | null;
  readonly voters: number;
  /** `null` while the user may not see them. */
  readonly results: readonly OptionResult[] | null;
}

export interface NewPoll {
  readonly question: string;
  readonly options: readonly string[];
  readonly anonymous: boolean;
  readonly multiple: boolean;
  readonly secret: boolean;
}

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
