// PDFs of Office and OpenDocument files, which the server makes.
import type { SentFile } from '../api/routes';
import { FileRefusal, type FileUse } from './files';
import type { Session } from './session';
import { t } from './text';

/** Statuses of the refusals that name a limit, or advise another attempt. */
const EXPLAINED = [422, 429, 503];

export interface Converted {
  /** The PDF as a file of the meeting. */
  readonly id: string;
  readonly content: Blob;
}

/** The PDF of a document on the user's device or in the meeting, or the message for the user. */
export async function convertDocument(session: Session, source: File | SentFile, use: FileUse): Promise<Converted | string> {
  try {
    const stored = source instanceof File ? await session.sendFile(source, () => undefined, use) : source;
    const pdf = await session.convertFile(stored, use);
    return { id: pdf.id, content: await session.readFile(pdf) };
  } catch (error) {
    console.warn('a document was not converted', error);
    const isExplained = error instanceof FileRefusal && EXPLAINED.includes(error.status);
    return isExplained ? t('slidesMissing', { file: source.name, reason: error.message }) : t('exportAsPdf', { file: source.name });
  }
}

/** The message for a file that the page cannot open. */
export const unreadable = (file: string): string => (/\.(pdf|png|jpe?g)$/i.test(file) ? t('pdfUnreadable', { file }) : t('exportAsPdf', { file }));
