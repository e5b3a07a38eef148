// The shared whiteboard: Excalidraw, connected with the document. Loaded when the whiteboard is opened.
import { CaptureUpdateAction, Excalidraw, getSceneVersion, MainMenu, restoreElements } from '@excalidraw/excalidraw';
import '@excalidraw/excalidraw/index.css';
import type { OrderedExcalidrawElement } from '@excalidraw/excalidraw/element/types';
import type { BinaryFiles, Collaborator, ExcalidrawImperativeAPI, SocketId } from '@excalidraw/excalidraw/types';
import { createElement as e } from 'react';
import { createRoot } from 'react-dom/client';
import type * as Y from 'yjs';
import type { DocumentChange } from '../../api/room';
import { fromText, ownChanges, toText, type Versions, versionOf, withOthersChanges } from '../core/drawing';
import type { PagePicture } from './pdf';
import { SharedDocument } from '../shared-document';
import type { SharedState } from '../shared-state';
import { addPages, type PictureOptions, pictureStore } from './pictures';
import { WhiteboardVideo } from './video';

export interface Whiteboard {
  apply(change: DocumentChange): void;
  sync(): void;
  /** The language or the permission may have changed. */
  draw(): void;
  addPages(pages: readonly PagePicture[]): void;
  /** Starts a video of the user's view; `undefined` until Excalidraw has started. */
  capture(): WhiteboardVideo | undefined;
  /** Shows the pointer of another participant. */
  point(identity: string, name: string, pointer: Pointer): void;
  close(): void;
}

/** Place on the whiteboard. */
export interface Pointer {
  readonly x: number;
  readonly y: number;
  readonly tool: 'pointer' | 'laser';
  readonly button: 'down' | 'up';
}

export interface WhiteboardOptions extends PictureOptions {
  readonly shared: SharedState;
  readonly name: string;
  readonly mayWrite: () => boolean;
  readonly language: () => string;
  readonly menuLabel: () => string;
  readonly full: () => void;
  readonly pointed: (pointer: Pointer) => void;
}

/** Interval at which a stroke is sent while it is drawn, milliseconds. */
const STROKE_MS = 150;
/** Time for which the pointer of another participant is shown after its last movement, milliseconds. */
const POINTER_MS = 5000;

type Element = OrderedExcalidrawElement;

export function whiteboard(root: HTMLElement, options: WhiteboardOptions): Whiteboard {
  const { shared, mayWrite, full } = options;
  let api: ExcalidrawImperativeAPI | undefined;
  let elements: Y.Map<string>;
  let versions: Versions = new Map();
  let timer: ReturnType<typeof setTimeout> | undefined;
  /** Whether Excalidraw has begun with its empty scene, which would replace earlier elements. */
  let isReady = false;
  let isLoaded = false;
  let hasShownAll = false;
  const page = createRoot(root);

  const send = (): void => {
    timer = undefined;
    if (!api || !mayWrite()) return;
    const { set, deleted } = ownChanges(api.getSceneElementsIncludingDeleted(), versions);
    elements.doc?.transact(() => {
      for (const element of set) {
        versions.set(element.id, versionOf(element));
        elements.set(element.id, toText(element));
      }
      for (const id of deleted) {
        versions.delete(id);
        elements.delete(id);
      }
    }, root);
  };

  /** Shows the elements with these ids as they are in the document. */
  const receive = (ids: Iterable<string>): void => {
    if (!api || !isReady) return;
    const changes = new Map<string, Element | undefined>();
    for (const id of ids) {
      const element = fromText<Element>(elements.get(id), id);
      // Excalidraw completes elements of other versions.
      changes.set(id, element && restoreElements([element], null)[0]);
    }
    const next = withOthersChanges(api.getSceneElementsIncludingDeleted(), changes, versions);
    const newPage = [...changes.values()].find(element => element?.type === 'image' && element.locked && !versions.has(element.id));
    for (const [id, element] of changes) {
      if (element) versions.set(id, versionOf(element));
      else versions.delete(id);
    }
    api.updateScene({ elements: next, captureUpdate: CaptureUpdateAction.NEVER });
    // New PDF pages are beside the drawing, where the user would not notice them.
    if (newPage && hasShownAll) api.scrollToContent(newPage, { fitToContent: true, animate: false });
    pictures.load();
  };

  const bind = (doc: Y.Doc): void => {
    elements = doc.getMap('elements');
    elements.observe((event, transaction) => {
      if (transaction.origin !== root) receive(event.keysChanged);
    });
    pictures.bind(doc.getMap('pictures'));
  };

  const pictures = pictureStore(options, () => api);
  const board = new SharedDocument('whiteboard', shared, mayWrite, {
    replaced(doc, isFull) {
      versions = new Map();
      bind(doc);
      api?.updateScene({ elements: [], captureUpdate: CaptureUpdateAction.NEVER });
      if (isFull) full();
    },
    loaded() {
      isLoaded = true;
      showAll();
    },
  });
  bind(board.doc);

  /** Shows the whole drawing at the beginning: it may be beyond the edges of a small screen. */
  const showAll = (): void => {
    if (hasShownAll || !isLoaded || !isReady || !api) return;
    hasShownAll = true;
    if (elements.size > 0) api.scrollToContent(api.getSceneElements(), { fitToContent: true, animate: false });
  };

  const nameButtons = (): void => {
    // Excalidraw's button has an icon only.
    root.querySelector('.main-menu-trigger')?.setAttribute('aria-label', options.menuLabel());
    // People who control the page by voice say the visible text, which the name of this button lacks. Its title stays.
    root.querySelector('.reset-zoom-button')?.removeAttribute('aria-label');
  };
  // Excalidraw makes its buttons anew when it changes its layout, as when a phone is turned, and reports no change.
  const layoutObserver = new MutationObserver(nameButtons);
  layoutObserver.observe(root, { childList: true, subtree: true });

  let drawnVersion = 0;
  const changed = (all: readonly Element[], _: unknown, files: BinaryFiles): void => {
    nameButtons();
    if (!isReady) {
      isReady = true;
      setTimeout(() => {
        receive(elements.keys());
        showAll();
      });
    }
    // Excalidraw also reports movements of the view.
    const version = getSceneVersion(all);
    if (version === drawnVersion) return;
    drawnVersion = version;
    timer ??= setTimeout(send, STROKE_MS);
    if (mayWrite()) pictures.store(all, files);
  };

  const draw = (): void =>
    page.render(
      e(
        Excalidraw,
        {
          excalidrawAPI: next => {
            api = next;
          },
          onChange: changed,
          onPointerUpdate: ({ pointer, button }) => options.pointed({ ...pointer, button }),
          isCollaborating: true,
          viewModeEnabled: !mayWrite(),
          // The dark theme inverts the strokes but not the pictures: a black pen would be pale grey on a white page.
          theme: 'light',
          langCode: options.language(),
          name: options.name,
          aiEnabled: false,
          autoFocus: true,
          // Pages of other servers.
          validateEmbeddable: false,
          UIOptions: { canvasActions: { toggleTheme: false } },
        },
        e(
          MainMenu,
          null,
          e(MainMenu.DefaultItems.LoadScene),
          e(MainMenu.DefaultItems.Export),
          e(MainMenu.DefaultItems.SaveAsImage),
          e(MainMenu.DefaultItems.SearchMenu),
          e(MainMenu.DefaultItems.Help),
          e(MainMenu.DefaultItems.ClearCanvas),
        ),
      ),
    );
  draw();

  const pointers = new Map<SocketId, Collaborator>();
  const expiry = new Map<string, ReturnType<typeof setTimeout>>();
  return {
    apply: change => board.apply(change),
    sync: () => void board.sync(),
    draw,
    addPages: pages => api && addPages(api, pages),
    capture: () => api && new WhiteboardVideo(api),
    point(identity, username, { x, y, tool, button }) {
      const id = identity as SocketId;
      const show = (): void => api?.updateScene({ collaborators: new Map(pointers) });
      pointers.set(id, { id: identity, username, button, pointer: { x, y, tool } });
      clearTimeout(expiry.get(identity));
      const hide = (): void => {
        pointers.delete(id);
        show();
      };
      expiry.set(identity, setTimeout(hide, POINTER_MS));
      show();
    },
    close() {
      clearTimeout(timer);
      send();
      board.close();
      layoutObserver.disconnect();
      page.unmount();
    },
  };
}
