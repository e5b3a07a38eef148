// The lines of a recording's transcript, and the search in them.
import type { TranscriptFile, TranscriptLine } from '../api/transcript';

/** The URL of a transcript, for that of the recording's file with its query. */
export const transcriptUrl = (file: string, ending: string): string => file.replace(/\?|$/, `/transcript.${ending}$&`);

/** Cues and missing parts by their start. Nothing counts as missing while a job is pending. */
export const linesOf = ({ pending, cues, missing }: TranscriptFile): TranscriptLine[] =>
  [...cues, ...(pending ? [] : missing)].sort((a, b) => a.start - b.start);

/** Without case, Latin accents and Arabic vowel signs. */
const plain = (text: string): string =>
  text
    .normalize('NFKD')
    .replace(/[\u0300-\u036f]|[\u064b-\u0655]/g, '')
    .toLowerCase();

/** The lines whose text or speaker has all words of the query. */
export function search(lines: readonly TranscriptLine[], query: string): readonly TranscriptLine[] {
  const words = plain(query).split(/\s+/).filter(Boolean);
  return lines.filter(({ name, text = '' }) => words.every(word => plain(`${name} ${text}`).includes(word)));
}
