// The user's presentation of a PDF. It is published as a shared screen, so that every client, recording and stream shows the same page.
import { Slides } from '../slides';
import { t } from '../text';
import type { RoomContext } from './context';

export class Presentation {
  slides = $state.raw<Slides>();
  page = $state(1);

  constructor(private readonly context: RoomContext) {}

  async start(file: File): Promise<void> {
    const { session, notices, isCurrent } = this.context;
    notices.inform(t('openingFile', { file: file.name }));
    const slides = await this.open(file);
    if (!slides) return;
    this.discard();
    try {
      if (!isCurrent()) throw new Error('the user has been moved');
      await session.present(slides.track);
      [this.slides, this.page] = [slides, 1];
    } catch (error) {
      console.warn('presenting failed', error);
      slides.close();
      notices.problem(t('presentingFailed'));
    }
  }

  turn(by: number): void {
    const { slides } = this;
    const page = this.page + by;
    if (!slides || page < 1 || page > slides.pages) return;
    this.page = page;
    slides.show(page).catch(() => slides === this.slides && this.context.notices.problem(t('pageUnreadable', { page })));
  }

  stop(): void {
    if (this.slides) void this.context.session.setScreen(false);
    this.discard();
  }

  private discard(): void {
    this.slides?.close();
    this.slides = undefined;
  }

  private async open(file: File): Promise<Slides | undefined> {
    const reader = await import('../pdf-pages').catch(() => undefined);
    const pdf = await reader?.openPdf(file).catch(() => undefined);
    const slides = pdf && (await Slides.open(pdf, () => this.discard()).catch(() => pdf.close()));
    if (!slides) this.context.notices.problem(reader ? t('pdfUnreadable', { file: file.name }) : t('partNotLoaded'));
    return slides || undefined;
  }
}
