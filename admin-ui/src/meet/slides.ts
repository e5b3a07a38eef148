// A presented PDF as a video: the current page with the presenter's strokes, on a canvas.
import type { PresentedDeck, Stroke } from '../api/room';
import { CanvasVideo } from './canvas-video';
import type { Size } from './core/layout';
import type { Pdf } from './pdf-pages';

/** Largest picture, pixels. An upright A4 page has 10-point text of 17 pixels. */
const LIMIT: Size = { width: 1920, height: 1440 };
/** Width of a stroke, as a part of the picture's longer side. */
const PEN_WIDTH = 1 / 300;

export class Slides extends CanvasVideo {
  readonly kind = 'slides';
  readonly strokes = new Map<number, Stroke[]>();
  page = 1;
  private wanted = 1;

  /** The first page sets the size. */
  private constructor(
    private readonly pdf: Pdf,
    private picture: HTMLCanvasElement,
  ) {
    super(picture, 'detail');
    this.paint();
  }

  static async open(pdf: Pdf): Promise<Slides> {
    return new Slides(pdf, await pdf.draw(1, LIMIT));
  }

  get pages(): number {
    return this.pdf.pages;
  }

  /** Shows a page once it is drawn, unless a later call has asked for another one. */
  async show(page: number): Promise<void> {
    this.wanted = page;
    const picture = await this.pdf.draw(page, this.canvas);
    if (page !== this.wanted) return;
    [this.page, this.picture] = [page, picture];
    this.paint();
  }

  /** Continues where a presenter has stopped. */
  async restore(page: number, drawings: PresentedDeck['drawings']): Promise<void> {
    for (const [number, strokes] of Object.entries(drawings)) this.strokes.set(Number(number), strokes);
    await this.show(Math.min(page, this.pages));
  }

  /** Begins a stroke on the current page; the caller adds its points, and paints. */
  addStroke(colour: string): Stroke {
    const stroke: Stroke = { colour, points: [] };
    this.strokes.set(this.page, [...(this.strokes.get(this.page) ?? []), stroke]);
    return stroke;
  }

  undo(): void {
    this.strokes.get(this.page)?.pop();
    this.paint();
  }

  erase(): void {
    this.strokes.delete(this.page);
    this.paint();
  }

  paint(): void {
    const { canvas, context, picture } = this;
    context.fillStyle = '#fff';
    context.fillRect(0, 0, canvas.width, canvas.height);
    context.drawImage(picture, Math.round((canvas.width - picture.width) / 2), Math.round((canvas.height - picture.height) / 2));
    Object.assign(context, { lineWidth: Math.max(canvas.width, canvas.height) * PEN_WIDTH, lineCap: 'round', lineJoin: 'round' });
    for (const { colour, points } of this.strokes.get(this.page) ?? []) {
      context.strokeStyle = colour;
      context.beginPath();
      // The offset makes a dot of a stroke with one point.
      for (const [index, [x, y]] of points.entries()) {
        if (index === 0) context.moveTo(x - 0.1, y);
        context.lineTo(x, y);
      }
      context.stroke();
    }
  }

  override close(): void {
    super.close();
    this.pdf.close();
  }
}
