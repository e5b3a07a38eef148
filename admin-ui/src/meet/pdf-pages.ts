// Pictures of the pages of a PDF file, drawn by PDF.js in the browser. Loaded when a file is presented or added to the whiteboard.
import { GlobalWorkerOptions, getDocument, type PDFPageProxy } from 'pdfjs-dist/legacy/build/pdf.mjs';
import worker from 'pdfjs-dist/legacy/build/pdf.worker.min.mjs?url';
import type { Size } from './core/layout';

/** Addresses of the decoders for scanned pages, of symbol fonts, and of the usual Chinese, Japanese and Korean encodings. */
const RESOURCES = import.meta.glob<string>(
  [
    '/node_modules/pdfjs-dist/wasm/{jbig2,openjpeg}.wasm',
    '/node_modules/pdfjs-dist/standard_fonts/Foxit{Dingbats,Symbol}.pfb',
    '/node_modules/pdfjs-dist/cmaps/Adobe-*-UCS2.bcmap',
    '/node_modules/pdfjs-dist/cmaps/Uni{CNS,GB,JIS,KS}-{UCS2,UTF16}-?.bcmap',
    '/node_modules/pdfjs-dist/cmaps/{90ms-RKSJ,ETen-B5,GBK-EUC,KSCms-UHC}-?.bcmap',
  ],
  { query: '?url', import: 'default', eager: true, exhaustive: true },
);

/** Loads resources for PDF.js, which would expect them without the hashes that the build adds to their names. */
class BinaryDataFactory {
  async fetch({ filename }: { readonly filename: string }): Promise<Uint8Array> {
    const address = Object.entries(RESOURCES).find(([path]) => path.endsWith(`/${filename}`))?.[1];
    const response = address && (await fetch(address));
    if (!response || !response.ok) throw new Error(`the node does not serve ${filename}`);
    return new Uint8Array(await response.arrayBuffer());
  }
}

export interface Pdf {
  readonly pages: number;
  /** Draws a page so that it fits `limit`, in pixels. The first page has the number 1. */
  draw(page: number, limit: Size): Promise<HTMLCanvasElement>;
  close(): void;
}

/** Rejects if the file is no PDF or needs a password. */
export async function openPdf(file: Blob): Promise<Pdf> {
  GlobalWorkerOptions.workerSrc = worker;
  const loading = getDocument({ data: await file.arrayBuffer(), BinaryDataFactory, useWorkerFetch: false });
  const close = (): void => void loading.destroy();
  try {
    const opened = await loading.promise;
    return { pages: opened.numPages, draw: async (page, limit) => draw(await opened.getPage(page), limit), close };
  } catch (error) {
    close();
    throw error;
  }
}

/** A picture as a document of one page. Rejects if the file is no picture. */
export async function openPicture(file: Blob): Promise<Pdf> {
  const picture = await createImageBitmap(file);
  const draw = async (_: number, limit: Size): Promise<HTMLCanvasElement> => {
    const scale = Math.min(limit.width / picture.width, limit.height / picture.height);
    const canvas = Object.assign(document.createElement('canvas'), { width: Math.ceil(picture.width * scale), height: Math.ceil(picture.height * scale) });
    canvas.getContext('2d')?.drawImage(picture, 0, 0, canvas.width, canvas.height);
    return canvas;
  };
  return { pages: 1, draw, close: () => picture.close() };
}

async function draw(page: PDFPageProxy, limit: Size): Promise<HTMLCanvasElement> {
  const natural = page.getViewport({ scale: 1 });
  const viewport = page.getViewport({ scale: Math.min(limit.width / natural.width, limit.height / natural.height) });
  const size = { width: Math.max(1, Math.round(viewport.width)), height: Math.max(1, Math.round(viewport.height)) };
  // In a page that is written from the right, the canvas would misplace each glyph.
  const canvas = Object.assign(document.createElement('canvas'), size, { dir: 'ltr' });
  // With the intent `display`, PDF.js waits for animation frames, which a hidden tab does not get.
  await page.render({ canvas, viewport, intent: 'print' }).promise;
  page.cleanup();
  return canvas;
}
