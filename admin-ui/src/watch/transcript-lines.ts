// The lines of a recording's transcript, and the search in them.

/** A cue with its `text`, or a missing part with its `reason`. Times are seconds. */
export interface Line {
  readonly name: string;
  readonly start: number;
  readonly end: number;
  readonly text?: string;
  readonly reason?: string;
}

/** The contents of `transcript.json`. */
export interface TranscriptFile {
  readonly pending: boolean;
  readonly cues: readonly Line[];
  readonly missing: readonly Line[];
}

/** The URL of a transcript, for that of the recording's file with its query. */
export const transcriptUrl = (file: string, ending: string): string => file.replace(/\?|$/, `/transcript.${ending}$&`);

/** Cues and missing parts by their start. Nothing counts as missing while a job is pending. */
export const linesOf = ({ pending, cues, missing }: TranscriptFile): Line[] =>
  [...cues, ...(pending ? [] : missing)].sort((a, b) => a.start - b.start);

/** Without case, Latin accents and Arabic vowel signs. */
const plain = (text: string): string =>
  text
    .normalize('NFKD')
    .replace(/[\u0300-\u036f]|[\u064b-\u0655]/g, '')
    .toLowerCase();

/** The lines whose text or speaker has all words of the query. */
export function search(lines: readonly Line[], query: string): readonly Line[] {
  const words = plain(query).split(/\s+/).filter(Boolean);
  return lines.filter(({ name, text = '' }) => words.every(word => plain(`${name} ${text}`).includes(word)));
}
