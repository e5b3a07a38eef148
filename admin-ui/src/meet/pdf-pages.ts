// Pictures of the pages of a PDF file, drawn by PDF.js in the browser. Loaded when a file is added to the whiteboard.
import { GlobalWorkerOptions, getDocument, type PDFPageProxy } from 'pdfjs-dist/legacy/build/pdf.mjs';
import worker from 'pdfjs-dist/legacy/build/pdf.worker.min.mjs?url';

/** Longer side of a picture, pixels: 10-point text on A4 stays legible. */
const PIXELS = 1800;
const JPEG_QUALITY = 0.85;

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

export interface PagePicture {
  /** JPEG. */
  readonly dataURL: string;
  readonly width: number;
  readonly height: number;
}

export interface Pdf {
  readonly pages: number;
  /** The first page has the number 1. */
  draw(page: number): Promise<PagePicture>;
}

/** Opens a file for the time of `use`. Rejects if the file is no PDF or needs a password. */
export async function withPdf(file: Blob, use: (pdf: Pdf) => Promise<void>): Promise<void> {
  GlobalWorkerOptions.workerSrc = worker;
  const loading = getDocument({ data: await file.arrayBuffer(), BinaryDataFactory, useWorkerFetch: false });
  try {
    const opened = await loading.promise;
    await use({ pages: opened.numPages, draw: async (page) => draw(await opened.getPage(page)) });
  } finally {
    await loading.destroy();
  }
}

async function draw(page: PDFPageProxy): Promise<PagePicture> {
  const natural = page.getViewport({ scale: 1 });
  const viewport = page.getViewport({ scale: PIXELS / Math.max(natural.width, natural.height) });
  const size = { width: Math.ceil(viewport.width), height: Math.ceil(viewport.height) };
  // In a page that is written from the right, the canvas would misplace each glyph.
  const canvas = Object.assign(document.createElement('canvas'), size, { dir: 'ltr' });
  // With the intent `display`, PDF.js waits for animation frames, which a hidden tab does not get.
  await page.render({ canvas, viewport, intent: 'print' }).promise;
  page.cleanup();
  // White paper has no visible edge on the whiteboard.
  canvas.getContext('2d')?.strokeRect(1, 1, size.width - 2, size.height - 2);
  return { dataURL: canvas.toDataURL('image/jpeg', JPEG_QUALITY), ...size };
}
