// Pictures on the whiteboard: their files at the server, and the places of PDF pages.
import { CaptureUpdateAction, convertToExcalidrawElements, getCommonBounds } from '@excalidraw/excalidraw';
import type { FileId, OrderedExcalidrawElement as Element } from '@excalidraw/excalidraw/element/types';
import type { BinaryFileData, BinaryFiles, DataURL, ExcalidrawImperativeAPI } from '@excalidraw/excalidraw/types';
import type * as Y from 'yjs';
import type { SentFile } from '../../api/routes';
import { newId } from '../../shared/new-id';
import type { PagePicture } from './pdf';

/** Size of a page's pixel, and the space between pages, in units of the whiteboard. */
const PAGE_SCALE = 0.5;
const PAGE_GAP = 40;

export interface PictureOptions {
  /** Stores a picture at the server. */
  readonly upload: (file: File) => Promise<SentFile>;
  readonly download: (file: SentFile) => Promise<Blob>;
  readonly pictureFailed: () => void;
}

/** Adds pages in a column beside the drawing, and shows the first one. They are locked, so that the eraser removes only the strokes on them. */
export function addPages(api: ExcalidrawImperativeAPI, pages: readonly PagePicture[]): void {
  const [, top, right] = getCommonBounds(api.getSceneElements());
  const files: BinaryFileData[] = [];
  let y = top;
  const images = pages.map(({ dataURL, width, height }) => {
    const fileId = newId() as FileId;
    files.push({ id: fileId, dataURL: dataURL as DataURL, mimeType: 'image/jpeg', created: Date.now() });
    const image = { type: 'image', fileId, x: right + PAGE_GAP, y, width: width * PAGE_SCALE, height: height * PAGE_SCALE, locked: true } as const;
    y += image.height + PAGE_GAP;
    return image;
  });
  const added = convertToExcalidrawElements(images);
  api.updateScene({ elements: [...api.getSceneElementsIncludingDeleted(), ...added], captureUpdate: CaptureUpdateAction.IMMEDIATELY });
  api.addFiles(files);
  api.scrollToContent(added[0], { fitToContent: true, animate: false });
}

export interface PictureStore {
  bind(files: Y.Map<string>): void;
  /** Uploads new pictures of the user. */
  store(elements: readonly Element[], files: BinaryFiles): void;
  /** Downloads the pictures of the others. */
  load(): void;
}

/** Pictures are files of the meeting; the document has only their addresses, by Excalidraw's id. */
export function pictureStore({ upload, download, pictureFailed }: PictureOptions, api: () => ExcalidrawImperativeAPI | undefined): PictureStore {
  let stored: Y.Map<string>;
  const busy = new Set<string>();

  const put = async ({ id, dataURL, mimeType }: BinaryFileData): Promise<void> => {
    const blob = await (await fetch(dataURL)).blob();
    const file = await upload(new File([blob], `whiteboard.${mimeType.split(/[/+]/)[1] ?? 'png'}`, { type: mimeType }));
    stored.set(id, JSON.stringify({ ...file, type: mimeType }));
  };

  const get = async (id: string, text: string): Promise<void> => {
    const picture = await readPicture(id, text, download);
    api()?.addFiles([picture]);
  };

  /** Each picture once; failures are reported, and not repeated until the whiteboard is opened again. */
  const once = (id: string, act: () => Promise<void>): void => {
    if (busy.has(id)) return;
    busy.add(id);
    act().catch((error: unknown) => {
      console.warn('a picture of the whiteboard failed', error);
      pictureFailed();
    });
  };

  const load = (): void => {
    const files = api()?.getFiles();
    for (const [id, text] of stored.entries()) if (files && !files[id]) once(id, () => get(id, text));
  };

  return {
    bind(files) {
      stored = files;
      stored.observe(load);
    },
    store(elements, files) {
      for (const element of elements) {
        const file = element.type === 'image' && !element.isDeleted && element.fileId && files[element.fileId];
        if (file && !stored.has(file.id)) once(file.id, () => put(file));
      }
    },
    load,
  };
}

/** Downloads a picture; `text` is its entry in the document. */
export async function readPicture(id: string, text: string, download: PictureOptions['download']): Promise<BinaryFileData> {
  const { type, ...file } = JSON.parse(text) as SentFile & { readonly type: BinaryFileData['mimeType'] };
  return { id: id as FileId, dataURL: await dataUrl(new Blob([await download(file)], { type })), mimeType: type, created: Date.now() };
}

function dataUrl(blob: Blob): Promise<DataURL> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result as DataURL);
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  });
}
