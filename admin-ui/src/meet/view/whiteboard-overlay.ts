// The place of the whiteboard on the stage.
import { h } from '../../shared/dom';
import { icon } from '../../shared/icons';
import { isDark } from '../../shared/theme';
import type { DocumentChange } from '../shared-document';
import { language, live, t } from '../text';
import type { FeatureContext } from './features';
import { pdfButton } from './pdf-button';
import type { Pointer, Whiteboard } from './whiteboard';

export interface WhiteboardOverlay {
  readonly root: HTMLElement;
  toggle(): void;
  isOpen(): boolean;
  apply(change: DocumentChange): void;
  sync(): void;
  draw(): void;
  close(): void;
}

/** Topic of the participants' pointers on the whiteboard, which are JSON. */
const POINTER_TOPIC = 'starling.pointer';
/** Shortest time between two positions of the user's pointer, milliseconds. */
const POINTER_MS = 60;
/** Excalidraw's names of the page's languages. */
const LANGUAGES: Record<ReturnType<typeof language>, string> = { en: 'en', de: 'de-DE', es: 'es-ES', fr: 'fr-FR', pt: 'pt-BR', hi: 'hi-IN', zh: 'zh-CN', ja: 'ja-JP', ar: 'ar-SA' };

export function whiteboardOverlay({ session, problem, changed }: FeatureContext, nameOf: (identity: string) => string): WhiteboardOverlay {
  let board: Promise<Whiteboard> | undefined;
  let drawn = '';
  let pointedAt = 0;
  const canvas = h('div', { class: 'whiteboard-canvas' });
  const closeButton = h('button', { type: 'button', class: 'round', 'aria-label': live('closeWhiteboard'), title: live('closeWhiteboard'), onclick: () => toggle() }, icon('close'));
  const pdf = pdfButton((pages) => use((loaded) => loaded.addPages(pages)), problem);
  const root = h('section', { class: 'whiteboard', 'aria-label': live('whiteboard'), hidden: true }, h('header', { class: 'panel-head' }, h('h2', {}, live('whiteboard')), pdf.root, closeButton), canvas);
  // The letters that select Excalidraw's tools are shortcuts of the page, too.
  canvas.addEventListener('keydown', (event) => event.stopPropagation());
  const dropPdf = (event: DragEvent): void => {
    const file = event.dataTransfer?.files[0];
    if (file?.type !== 'application/pdf' || pdf.root.hidden) return;
    // Excalidraw would refuse the file.
    event.preventDefault();
    event.stopPropagation();
    void pdf.add(file);
  };
  root.addEventListener('drop', dropPdf, { capture: true });

  const point = (pointer: Pointer): void => {
    if (Date.now() - pointedAt < POINTER_MS || !session.canChat()) return;
    pointedAt = Date.now();
    session.shared.broadcast(POINTER_TOPIC, pointer);
  };

  const load = async (): Promise<Whiteboard> => {
    const { whiteboard } = await import('./whiteboard');
    const loaded = whiteboard(canvas, {
      shared: session.shared,
      name: session.roomName,
      mayWrite: () => session.canChat(),
      isDark,
      language: () => LANGUAGES[language()],
      menuLabel: () => t('more'),
      full: () => problem(t('whiteboardFull')),
      pointed: point,
      upload: (file) => session.sendFile(file, () => undefined),
      download: (file) => session.readFile(file),
      pictureFailed: () => problem(t('pictureFailed')),
    });
    session.shared.onBroadcast(POINTER_TOPIC, (pointer, identity) => loaded.point(identity, nameOf(identity), pointer as Pointer));
    loaded.sync();
    return loaded;
  };

  const toggle = (): void => {
    root.hidden = !root.hidden;
    changed();
    if (!root.hidden) canvas.querySelector<HTMLElement>('.excalidraw')?.focus();
    if (root.hidden || board) return;
    board = load();
    board.catch((error: unknown) => {
      console.warn('loading the whiteboard failed', error);
      board = undefined;
      root.hidden = true;
      problem(t('partNotLoaded'));
      changed();
    });
  };

  const use = (act: (loaded: Whiteboard) => void): void => void board?.then(act, () => undefined);

  return {
    root,
    toggle,
    isOpen: () => !root.hidden,
    apply: (change) => use((loaded) => loaded.apply(change)),
    sync: () => use((loaded) => loaded.sync()),
    draw() {
      const look = JSON.stringify([isDark(), language(), session.canChat()]);
      if (look === drawn) return;
      drawn = look;
      pdf.root.hidden = !session.canChat();
      use((loaded) => loaded.draw());
    },
    close: () => use((loaded) => loaded.close()),
  };
}
