// The user's presentation: slides, a video file or the whiteboard. It is published as a shared screen, so that every client, recording and
// stream shows it. The room keeps the file, the page and the drawings of slides, for a reload and for the next presenter. Slides
// pause while the user shows something else, and return after it.
import type { Deck, DeckBody } from '../../api/room';
import type { SentFile } from '../../api/routes';
import { isOfficeDocument } from '../core/office';
import { type Converted, convertDocument, unreadable } from '../office';
import { Slides } from '../slides';
import { t } from '../text';
import { VideoFile } from '../video-file';
import type { WhiteboardVideo } from '../whiteboard/video';
import type { RoomContext } from './context';

type Content = Slides | VideoFile | WhiteboardVideo;

/** Time after entering in which a page continues the slides of the user's former device. It is longer than the server takes to notice a lost
 * one. After it, a second device, such as the user's phone, no longer takes the slides when the first one reloads. */
const RESUME_MS = 90_000;

export class Presentation {
  shown = $state.raw<Content>();
  readonly slides = $derived(this.shown?.kind === 'slides' ? this.shown : undefined);
  page = $state(1);
  /** The decks that the user may present. */
  decks = $state.raw<readonly Deck[]>([]);
  /** The id of the user's slides, once the room has them. */
  deckId = $state<string>();
  /** Slides that wait for the end of a shared screen, a video or the whiteboard. */
  private paused: Slides | undefined;
  /** Changes of the shared screen that are under way. Nothing is shared for a moment during each. */
  private switches = 0;
  private wasSharing = false;
  private connectedAt: number | undefined;
  /** Changes run in their order, and so do the reads that they could overtake. */
  private queue: Promise<unknown> = Promise.resolve();
  /** Decks that the page has tried to present by itself, or whose problem it has shown. */
  private readonly handled = new Set<string>();

  constructor(private readonly context: RoomContext) {
    context.channel.on('slides', () => this.refresh());
    context.channel.onConnected(() => this.refresh());
  }

  /** Presents a PDF at once, and uploads it meanwhile. Another document is uploaded and converted first. */
  async start(file: File): Promise<void> {
    const { session, notices } = this.context;
    const isConverted = isOfficeDocument(file.name);
    if (!isConverted) notices.inform(t('openingFile', { file: file.name }));
    const source = isConverted ? await this.convert(file) : { id: undefined, content: file };
    const slides = source && (await this.open(source.content, file.name));
    if (!slides || !(await this.publish(slides)) || session.securityCode) return;
    try {
      const { id, name } = source.id ? { id: source.id, name: file.name } : await session.sendFile(file, () => undefined, 'slides');
      this.handled.add(id);
      await this.inTurn(async () => {
        await this.context.channel.request('slides/add', { id, name });
        if (slides !== (this.slides ?? this.paused)) return;
        await this.context.channel.request('slides/present', { id });
        this.deckId = id;
        this.save('slides/page', { page: this.page });
        for (const page of slides.strokes.keys()) this.saveDrawing(page);
      });
    } catch (error) {
      console.warn('the slides were not uploaded', error);
      notices.inform(t('slidesNotKept'));
    }
  }

  /** Plays a file from the user's device, without uploading it. */
  async playVideo(file: File): Promise<void> {
    const video = await VideoFile.open(file).catch(() => undefined);
    const failed = (): void => {
      this.context.notices.problem(t('videoUnplayable', { file: file.name }));
      if (video && video === this.shown) this.stop();
    };
    if (!video) return failed();
    if (!(await this.inTurn(() => this.publish(video)))) return;
    video.element.onerror = failed;
    if (video.element.error) failed();
    else video.play();
  }

  async showWhiteboard(video: WhiteboardVideo): Promise<void> {
    await this.inTurn(() => this.publish(video));
  }

  /** Presents a deck of the room, in place of its presenter. */
  takeOver(deck: Deck): void {
    void this.context.notices.run(this.inTurn(() => this.resume(deck, true)));
  }

  goTo(page: number): void {
    const { slides } = this;
    if (!slides || !Number.isInteger(page) || page < 1 || page > slides.pages) return;
    this.page = page;
    slides.show(page).catch(() => slides === this.slides && this.context.notices.problem(t('pageUnreadable', { page })));
    this.save('slides/page', { page });
  }

  saveDrawing(page = this.slides?.page ?? 1): void {
    this.save('slides/draw', { page, strokes: (this.slides ?? this.paused)?.strokes.get(page) ?? [] });
  }

  /** Starts or ends the sharing of a real screen. */
  async setScreen(isOn: boolean): Promise<void> {
    const { session } = this.context;
    if (!isOn || !this.slides) return session.setScreen(isOn);
    await this.switching(() => session.replaceWithScreen(() => this.setAside()));
  }

  /** Brings slides back once the user shares nothing else. Called after each change of the session, while it is connected. */
  update(): void {
    const me = this.context.me();
    if (!me || this.switches > 0) return;
    const hasStopped = this.wasSharing && !me.screenOn;
    this.wasSharing = me.screenOn;
    if (me.screenOn || this.shown) return;
    // An application may have added slides meanwhile.
    if (hasStopped) this.refresh();

    const { paused } = this;
    if (paused && me.locks.includes('screen')) this.stop();
    else if (paused) void this.publish(paused);
  }

  /** Ends what is shown. */
  stop(): void {
    if (this.shown) void this.context.session.setScreen(false);
    this.end();
  }

  /** Ends the presentation on this page only. The user remains the presenter, and continues after a reload. */
  close(): void {
    if (this.shown) void this.context.session.setScreen(false);
    this.discard();
  }

  refresh(): void {
    this.inTurn(async () => {
      this.decks = (await this.context.channel.request('slides/list', {})).decks ?? [];
      const me = this.context.me()?.identity;
      if (this.decks.some(({ id, presenter }) => id === this.deckId && presenter !== me)) this.yieldSlides();
      this.connectedAt ??= Date.now();
      const mayResume = Date.now() - this.connectedAt < RESUME_MS && !this.context.me()?.screenOn;
      const hasOtherPresenter = this.decks.some(({ presenter }) => presenter !== null && presenter !== me);
      for (const deck of this.decks.filter(({ id }) => !this.handled.has(id))) {
        const starts = deck.starts && !hasOtherPresenter && (this.slides || !this.context.me()?.screenOn);
        const isDue = deck.presenter === me || (deck.resumes && mayResume) || starts;
        if (deck.problem || isDue) this.handled.add(deck.id);
        if (deck.problem) this.context.notices.problem(t('slidesMissing', { file: deck.name, reason: deck.problem }));
        else if (isDue) await this.resume(deck, false);
      }
    }).catch((error: unknown) => console.warn('the slides of the room were not continued', error));
  }

  private async resume({ id, name }: Deck, takesOver: boolean): Promise<void> {
    this.handled.add(id);
    const content = await this.read({ id, name, bytes: 0 });
    const slides = content && (await this.open(content, name));
    if (!slides) return;
    try {
      const { page, drawings } = await this.context.channel.request('slides/present', { id, take_over: takesOver });
      await slides.restore(page, drawings);
      if (this.deckId === id) this.discard();
      if (await this.publish(slides)) this.deckId = id;
    } catch (error) {
      slides.close();
      throw error;
    }
  }

  private async publish(content: Content): Promise<boolean> {
    const { session, notices, isCurrent } = this.context;
    if (content === this.paused) {
      this.paused.restart();
    } else if (content.kind === 'slides') {
      this.save('slides/stop', {});
      this.discard();
    } else {
      this.setAside();
    }

    const returning = content === this.paused;
    try {
      if (!isCurrent()) throw new Error('the user has been moved');
      await this.switching(() => session.present(content.track, content.kind === 'video' ? content.sound : undefined));
      if (content.track.readyState === 'ended') throw new Error('the server has stopped the track');
      content.ended = () => (content === this.shown ? this.end() : content.close());
      this.shown = content;
      if (content.kind === 'slides') this.page = content.page;
    } catch (error) {
      console.warn('presenting failed', error);
      content.close();
      // Slides that another host has taken meanwhile have not failed.
      if (!returning || content === this.paused) notices.problem(t('presentingFailed'));
      else if (!this.shown && this.switches === 0) void session.setScreen(false);
    }
    if (content === this.paused) this.paused = undefined;
    return this.shown === content;
  }

  private async switching(change: () => Promise<void>): Promise<void> {
    this.switches += 1;
    await change().finally(() => (this.switches -= 1));
  }

  /** Makes way for another shared screen. */
  private setAside(): void {
    if (this.shown?.kind === 'slides') {
      this.paused = this.shown;
      this.paused.suspend();
    } else {
      this.shown?.close();
    }
    this.shown = undefined;
  }

  /** The end of a video or of the whiteboard leaves paused slides in place. */
  private end(): void {
    if (this.shown && this.shown.kind !== 'slides') {
      this.setAside();
    } else {
      this.save('slides/stop', {});
      this.discard();
    }
  }

  /** Another presenter has replaced the user's slides. */
  private yieldSlides(): void {
    if (this.slides) this.close();
    else this.discardPaused();
  }

  private save(method: 'slides/page' | 'slides/draw' | 'slides/stop', change: Omit<DeckBody, 'id'>): void {
    const { channel, notices } = this.context;
    const id = this.deckId;
    if (id) this.inTurn(() => channel.request(method, { id, ...change })).catch(() => id === this.deckId && notices.problem(t('slidesNotKept')));
  }

  private inTurn<T>(step: () => Promise<T>): Promise<T> {
    const result = this.queue.then(step);
    this.queue = result.catch(() => undefined);
    return result;
  }

  private discard(): void {
    this.shown?.close();
    this.shown = undefined;
    this.discardPaused();
  }

  private discardPaused(): void {
    this.paused?.close();
    this.paused = undefined;
    this.deckId = undefined;
  }

  /** A deck has the name of its document. It has the document's content too if no node could convert it when it arrived. */
  private async read(file: SentFile): Promise<Blob | undefined> {
    const content = await this.context.session.readFile(file);
    if (!isOfficeDocument(file.name) || (await content.slice(0, 5).text()) === '%PDF-') return content;
    return (await this.convert(file))?.content;
  }

  private async convert(file: File | SentFile): Promise<Converted | undefined> {
    const { session, notices } = this.context;
    notices.inform(t('convertingFile', { file: file.name }));
    const converted = await convertDocument(session, file, 'slides');
    if (typeof converted !== 'string') return converted;
    notices.clear('info');
    notices.problem(converted);
    return undefined;
  }

  private async open(file: Blob, name: string): Promise<Slides | undefined> {
    const reader = await import('../pdf-pages').catch(() => undefined);
    const pdf = await reader
      ?.openPdf(file)
      .catch(() => reader.openPicture(file))
      .catch(() => undefined);
    const slides = pdf && (await Slides.open(pdf).catch(() => pdf.close()));
    if (!slides) this.context.notices.problem(reader ? unreadable(name) : t('partNotLoaded'));
    return slides || undefined;
  }
}
