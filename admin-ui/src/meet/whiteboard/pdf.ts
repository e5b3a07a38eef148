// The pages of a PDF file as pictures for the whiteboard.
import { unreadable } from '../office';
import { t } from '../text';

/** Most pages of one file. The browser of every participant holds all of them as pictures. */
const PAGES_MAX = 50;
/** Largest picture, pixels: 10-point text on A4 stays legible. */
const LIMIT = { width: 1800, height: 1800 };
const JPEG_QUALITY = 0.85;

export interface PagePicture {
  /** JPEG. */
  readonly dataURL: string;
  readonly width: number;
  readonly height: number;
}

/** The pictures, or the message for the user. `progress` is called before each page. */
export async function pagePictures(file: File, progress: (page: number, pages: number) => void): Promise<PagePicture[] | string> {
  const reader = await import('../pdf-pages').catch(() => undefined);
  if (!reader) return t('partNotLoaded');
  const pdf = await reader.openPdf(file).catch(() => undefined);
  if (!pdf) return unreadable(file.name);
  const pictures: PagePicture[] = [];
  try {
    if (pdf.pages > PAGES_MAX) return t('pdfTooLong', { file: file.name, pages: PAGES_MAX });
    while (pictures.length < pdf.pages) {
      progress(pictures.length + 1, pdf.pages);
      const canvas = await pdf.draw(pictures.length + 1, LIMIT);
      const { width, height } = canvas;
      // White paper has no visible edge on the whiteboard.
      canvas.getContext('2d')?.strokeRect(1, 1, width - 2, height - 2);
      pictures.push({ dataURL: canvas.toDataURL('image/jpeg', JPEG_QUALITY), width, height });
    }
    return pictures;
  } catch (error) {
    console.warn('drawing a PDF page failed', error);
    return t('pageUnreadable', { page: pictures.length + 1 });
  } finally {
    pdf.close();
  }
}
