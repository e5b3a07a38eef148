// The whiteboard as a PNG picture, without showing it.
import { exportToBlob, restoreElements } from '@excalidraw/excalidraw';
import type { OrderedExcalidrawElement } from '@excalidraw/excalidraw/element/types';
import type * as Y from 'yjs';
import type { SentFile } from '../../api/routes';
import { fromText, withOthersChanges } from '../core/drawing';
import { readPicture } from './pictures';

/** Longer side of the picture at most, pixels: the largest canvas of browsers on computers. */
const PIXELS_MAX = 16_000;

export async function pictureOf(doc: Y.Doc, download: (file: SentFile) => Promise<Blob>): Promise<Blob> {
  const stored = [...doc.getMap<string>('elements').entries()].map(([id, text]) => [id, fromText<OrderedExcalidrawElement>(text, id)] as const);
  const elements = restoreElements(withOthersChanges([], new Map(stored), new Map()), null);
  const used = new Set<string | null>(elements.map(element => (element.type === 'image' ? element.fileId : null)));
  const pictures = [...doc.getMap<string>('pictures').entries()].filter(([id]) => used.has(id));
  const files = await Promise.all(pictures.map(async ([id, text]) => [id, await readPicture(id, text, download)] as const));
  const getDimensions = (width: number, height: number): { width: number; height: number; scale: number } => {
    const scale = Math.min(2, PIXELS_MAX / Math.max(width, height));
    return { width: width * scale, height: height * scale, scale };
  };
  return exportToBlob({ elements, files: Object.fromEntries(files), getDimensions, mimeType: 'image/png' });
}
