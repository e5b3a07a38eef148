// Draws a kept whiteboard. Loaded only for a meeting that has one, because Excalidraw is large.
import * as Y from 'yjs';
import { fromBase64 } from '../meet/shared-document';
import { ApiError } from '../meet/twirp';
import { pictureOf } from '../meet/whiteboard/export';
import { readFile } from './past-meeting';

const NOT_FOUND = 404;

/** A deleted picture is empty, for which Excalidraw draws a placeholder. */
function emptyIfDeleted(error: unknown): Blob {
  if (error instanceof ApiError && error.status === NOT_FOUND) return new Blob();
  throw error;
}

/** `update` is the whole Yjs document in base64. */
export function drawWhiteboard(update: string): Promise<Blob> {
  const doc = new Y.Doc();
  Y.applyUpdate(doc, fromBase64(update));
  return pictureOf(doc, file => readFile(file).catch(emptyIfDeleted));
}
