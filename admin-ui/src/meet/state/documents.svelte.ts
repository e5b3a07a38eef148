// The notes and the whiteboard of one room: who is changing them, and their files. Their editors are loaded when they are opened.
import { SvelteSet } from 'svelte/reactivity';
import type { Doc } from 'yjs';
import type { DocumentChange, DocumentName } from '../../api/room';
import { saveBlob, saveText } from '../../shared/save-file';
import { t } from '../text';
import type { RoomContext } from './context';

/** Time after a change during which its author counts as typing, milliseconds. */
const TYPING_MS = 2500;

/** The open editor of a document. */
export interface Editor {
  apply(change: DocumentChange): void;
  sync(): void;
}

export const loadVersions = (): Promise<typeof import('../document-versions')> => import('../document-versions');

export class Documents {
  /** Documents with changes that the user has not seen. */
  readonly unseen = new SvelteSet<DocumentName>();
  /** Name of the participant who is typing in the notes. */
  typist = $state<string>();
  private readonly editors = new Map<DocumentName, Editor>();
  private timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly context: RoomContext,
    private readonly isOpen: (name: DocumentName) => boolean,
  ) {
    context.channel.on('documents', event => (event ? this.receive(event) : this.sync()));
    context.channel.onConnected(() => this.sync());
  }

  attach(name: DocumentName, editor: Editor): void {
    this.editors.set(name, editor);
    editor.sync();
  }

  /** The current content, or that of a version. */
  async read(name: DocumentName, version?: string): Promise<Doc> {
    return (await loadVersions()).readDocument(this.context.channel, name, version);
  }

  async restore(name: DocumentName, earlier: Doc): Promise<void> {
    await (await loadVersions()).restoreDocument(this.context.channel, name, earlier);
    this.sync();
  }

  async picture(whiteboard: Doc): Promise<Blob> {
    return (await import('../whiteboard/export')).pictureOf(whiteboard, file => this.context.session.readFile(file));
  }

  async save(name: DocumentName): Promise<void> {
    const doc = await this.read(name);
    if (name === 'notes') saveText(this.context.fileName(t('notes'), 'txt'), (await loadVersions()).notesOf(doc));
    else saveBlob(this.context.fileName(t('whiteboard'), 'png'), await this.picture(doc));
  }

  private sync(): void {
    for (const editor of this.editors.values()) editor.sync();
  }

  private receive(change: DocumentChange): void {
    const { document, from } = change;
    this.editors.get(document)?.apply(change);
    if (from === this.context.me()?.identity) return;
    const name = this.context.nameOf(from);
    if (document === 'notes') this.showTypist(name);
    if (this.isOpen(document) || this.unseen.has(document)) return;
    this.unseen.add(document);
    this.context.notices.inform(t(document === 'notes' ? 'writesNotes' : 'drawsOnWhiteboard', { name }));
  }

  private showTypist(name: string): void {
    this.typist = name;
    clearTimeout(this.timer);
    this.timer = setTimeout(() => (this.typist = undefined), TYPING_MS);
  }
}
