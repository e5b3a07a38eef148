// A document that everyone in the room changes: it sends the user's changes to the room's host and applies those of the others.
import * as Y from 'yjs';
import type { DocumentChange, DocumentName } from '../api/room';
import type { SharedState } from './shared-state';
import { ApiError } from './twirp';

/** Changes within this time are sent together, milliseconds. */
const COLLECT_MS = 100;
/** Pause before the next attempt after a failure, milliseconds. */
const RETRY_MS = 3000;
/** Status of the refusal of a change for which the document has no space. */
const TOO_LARGE = 413;
/** Bytes of an update without any change. */
const EMPTY_BYTES = 2;

export interface DocumentListener {
  /** `doc` has replaced the document, which had a change that the host refuses. `isFull`: it had no space for the change. */
  replaced(doc: Y.Doc, isFull: boolean): void;
  /** The document has been loaded. */
  loaded(): void;
}

export class SharedDocument {
  doc = new Y.Doc();
  private unsent: Uint8Array[] = [];
  private timer: ReturnType<typeof setTimeout> | undefined;
  private isSending = false;
  private isClosed = false;

  constructor(
    private readonly name: DocumentName,
    private readonly shared: SharedState,
    private readonly mayWrite: () => boolean,
    private readonly listener: DocumentListener,
  ) {
    this.listen();
  }

  apply(change: DocumentChange): void {
    Y.applyUpdate(this.doc, fromBase64(change.update), this);
  }

  /** Requests what this page lacks, and sends what the host lacks. */
  async sync(): Promise<void> {
    const { doc } = this;
    try {
      const vector = toBase64(Y.encodeStateVector(doc));
      const host = await this.shared.request('documents/sync', { document: this.name, vector });
      if (doc !== this.doc || this.isClosed) return;
      Y.applyUpdate(doc, fromBase64(host.update), this);
      this.listener.loaded();
      if (this.mayWrite()) this.send(Y.encodeStateAsUpdate(doc, fromBase64(host.vector)));
    } catch (error) {
      console.warn(`reading the ${this.name} failed`, error);
      this.retry();
    }
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
    void this.flush();
    this.doc.destroy();
  }

  private listen(): void {
    this.doc.on('update', (update: Uint8Array, origin: unknown) => {
      if (origin !== this) this.send(update);
    });
  }

  private send(update: Uint8Array): void {
    if (update.length <= EMPTY_BYTES) return;
    this.unsent.push(update);
    this.timer ??= setTimeout(() => void this.flush(), COLLECT_MS);
  }

  private async flush(): Promise<void> {
    this.timer = undefined;
    // The end of the current request starts the next one.
    if (this.isSending || this.unsent.length === 0) return;
    this.isSending = true;
    const update = toBase64(Y.mergeUpdates(this.unsent));
    this.unsent = [];
    try {
      const { complete } = await this.shared.request('documents/update', { document: this.name, update });
      if (!complete) void this.sync();
    } catch (error) {
      console.warn(`sending a change of the ${this.name} failed`, error);
      if (error instanceof ApiError && !this.isClosed) this.replace(error.status === TOO_LARGE);
      else this.retry();
    }
    this.isSending = false;
    void this.flush();
  }

  /** `sync` sends all changes again. */
  private retry(): void {
    if (!this.isClosed) setTimeout(() => void this.sync(), RETRY_MS);
  }

  /** Yjs cannot take a change back for itself alone: the page begins again with the host's document. */
  private replace(isFull: boolean): void {
    this.doc.destroy();
    this.doc = new Y.Doc();
    this.unsent = [];
    this.listen();
    this.listener.replaced(this.doc, isFull);
    void this.sync();
  }
}

export function toBase64(bytes: Uint8Array): string {
  /** Number of arguments that every browser accepts. */
  const most = 0x8000;
  let text = '';
  for (let at = 0; at < bytes.length; at += most) text += String.fromCharCode(...bytes.subarray(at, at + most));
  return btoa(text);
}

export const fromBase64 = (text: string): Uint8Array => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
