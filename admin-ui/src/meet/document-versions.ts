// Copies of the notes and the whiteboard, current or earlier, and the return to an earlier one. Loaded when a host needs them.
import * as Y from 'yjs';
import type { DocumentName } from '../api/room';
import { editBetween } from './core/shared-text';
import { fromBase64, toBase64 } from './shared-document';
import type { SharedState } from './shared-state';

/** The document as the room's host has it now, or had it in a version. */
export async function readDocument(shared: SharedState, document: DocumentName, id?: string): Promise<Y.Doc> {
  const doc = new Y.Doc();
  const { update } = await (id === undefined
    ? shared.request('documents/sync', { document, vector: toBase64(Y.encodeStateVector(doc)) })
    : shared.request('documents/version', { document, id }));
  Y.applyUpdate(doc, fromBase64(update));
  return doc;
}

export const notesOf = (doc: Y.Doc): string => doc.getText('text').toString();

export const isBlank = (doc: Y.Doc): boolean => notesOf(doc).trim() === '' && doc.getMap('elements').size === 0;

/** Changes the document until it has the content of `earlier`. This is an ordinary edit, so that it merges with those of others. */
export async function restoreDocument(shared: SharedState, document: DocumentName, earlier: Y.Doc): Promise<void> {
  const doc = await readDocument(shared, document);
  const before = Y.encodeStateVector(doc);
  doc.transact(() => (document === 'notes' ? restoreText(doc.getText('text'), notesOf(earlier)) : restoreDrawing(doc, earlier)));
  await shared.request('documents/update', { document, update: toBase64(Y.encodeStateAsUpdate(doc, before)) });
}

function restoreText(text: Y.Text, wanted: string): void {
  const edit = editBetween(text.toString(), wanted, 0);
  if (!edit) return;
  text.delete(edit.at, edit.deleted);
  text.insert(edit.at, edit.inserted);
}

function restoreDrawing(doc: Y.Doc, earlier: Y.Doc): void {
  for (const name of ['pictures', 'elements']) {
    const [map, wanted] = [doc.getMap<string>(name), earlier.getMap<string>(name)];
    for (const id of [...map.keys()]) if (!wanted.has(id)) map.delete(id);
    for (const [id, value] of wanted.entries()) if (map.get(id) !== value) map.set(id, value);
  }
}
