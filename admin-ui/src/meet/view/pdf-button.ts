// The button that puts the pages of a PDF file on the whiteboard, and shows the progress.
import { h } from '../../shared/dom';
import { icon } from '../../shared/icons';
import type { PagePicture, Pdf } from '../pdf-pages';
import { live, t } from '../text';

/** Most pages of one file. The browser of every participant holds all of them as pictures. */
const PAGES_MAX = 50;

export interface PdfButton {
  readonly root: HTMLElement;
  add(file: File): Promise<void>;
}

export function pdfButton(place: (pages: readonly PagePicture[]) => void, problem: (text: string) => void): PdfButton {
  const input = h('input', { type: 'file', accept: '.pdf,application/pdf' });
  const label = h('span', {}, live('addPdf'));
  const progress = h('span', { hidden: true });
  const root = h('button', { type: 'button', class: 'secondary slim', onclick: () => input.click() }, icon('file'), label, progress);
  input.addEventListener('change', () => {
    const file = input.files?.[0];
    input.value = '';
    if (file) void add(file);
  });

  function showProgress(text: string): void {
    progress.textContent = text;
    progress.hidden = text === '';
    label.hidden = text !== '';
  }

  async function placePages({ pages, draw }: Pdf, file: string): Promise<void> {
    if (pages > PAGES_MAX) return problem(t('pdfTooLong', { file, pages: PAGES_MAX }));
    const pictures = [];
    for (let page = 1; page <= pages; page += 1) {
      showProgress(t('pdfPage', { page, pages }));
      pictures.push(await draw(page));
    }
    place(pictures);
  }

  async function add(file: File): Promise<void> {
    const reader = await import('../pdf-pages').catch(() => undefined);
    if (!reader) return problem(t('partNotLoaded'));
    try {
      await reader.withPdf(file, (pdf) => placePages(pdf, file.name));
    } catch (error) {
      console.warn('reading a PDF file failed', error);
      problem(t('pdfUnreadable', { file: file.name }));
    }
    showProgress('');
  }

  return { root, add };
}
