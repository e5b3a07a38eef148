// The text field of the shared notes. Loaded when the notes are opened.
import * as Y from 'yjs';
import type { DocumentChange } from '../api/room';
import { editBetween, moved, type Step } from './core/shared-text';
import { SharedDocument } from './shared-document';
import type { SharedState } from './shared-state';

export interface NotesEditor {
  apply(change: DocumentChange): void;
  sync(): void;
  close(): void;
}

export interface NotesEditorOptions {
  readonly shared: SharedState;
  readonly mayWrite: () => boolean;
  /** The notes had no space for the user's text. */
  readonly full: () => void;
  readonly loaded: () => void;
}

/** Connects the text field with the notes until `close`. */
export function notesEditor(field: HTMLTextAreaElement, { shared, mayWrite, full, loaded }: NotesEditorOptions): NotesEditor {
  /** Text in the field when it was last the same as the notes, except for `unseen`. */
  let shown = '';
  /** Changes of others that the field does not have yet, because a word is being composed with an input method. */
  let unseen: Step[][] = [];
  let isComposing = false;
  let text: Y.Text;
  let history: Y.UndoManager;

  const show = (): void => {
    const place = (position: number): number => unseen.reduce((at, change) => moved(at, change), position);
    const [start, end, top] = [place(field.selectionStart), place(field.selectionEnd), field.scrollTop];
    const direction = field.selectionDirection;
    unseen = [];
    shown = text.toString();
    // Assigning the whole value would end a selection that the user is making with the mouse.
    const edit = editBetween(field.value, shown, 0);
    if (edit) field.setRangeText(edit.inserted, edit.at, edit.at + edit.deleted);
    // In some browsers this takes the focus.
    if (document.activeElement === field && (field.selectionStart !== start || field.selectionEnd !== end))
      field.setSelectionRange(start, end, direction);
    field.scrollTop = top;
  };

  const bind = (doc: Y.Doc): void => {
    text = doc.getText('text');
    history = new Y.UndoManager(text, { trackedOrigins: new Set([field]) });
    text.observe((event, transaction) => {
      if (transaction.origin === field) return;
      unseen.push(event.delta as Step[]);
      if (!isComposing) show();
    });
  };

  const input = (): void => {
    const edit = editBetween(shown, field.value, field.selectionEnd);
    if (!edit) return;
    shown = field.value;
    const place = (position: number): number => unseen.reduce((at, change) => moved(at, change), position);
    const at = place(edit.at);
    text.doc?.transact(() => {
      text.delete(at, place(edit.at + edit.deleted) - at);
      text.insert(at, edit.inserted);
    }, field);
  };

  const listeners: Partial<{ [K in keyof HTMLElementEventMap]: (event: HTMLElementEventMap[K]) => void }> = {
    input,
    compositionstart: () => {
      isComposing = true;
    },
    compositionend: () => {
      isComposing = false;
      input();
      if (unseen.length > 0) show();
    },
    keydown: event => {
      // The browser's own history does not know the changes of the others.
      const key = event.key.toLowerCase();
      if (!(event.ctrlKey || event.metaKey) || event.altKey || (key !== 'z' && key !== 'y')) return;
      event.preventDefault();
      if (key === 'y' || event.shiftKey) history.redo();
      else history.undo();
    },
  };

  const notes = new SharedDocument('notes', shared, mayWrite, {
    replaced(doc, isFull) {
      bind(doc);
      show();
      if (isFull) full();
    },
    loaded,
  });
  bind(notes.doc);
  for (const [name, listener] of Object.entries(listeners)) field.addEventListener(name, listener as EventListener);

  return {
    apply: change => notes.apply(change),
    sync: () => void notes.sync(),
    close: () => notes.close(),
  };
}
