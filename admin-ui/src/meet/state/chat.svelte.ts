// The chat of one room: its messages, and the delivery of the user's own.
import type { FileLimits, SentFile } from '../../api/routes';
import { newId } from '../../shared/new-id';
import { saveText } from '../../shared/save-file';
import { type ChatEvent, type ChatMessage, type ChatState, chat, fileText, initialChat, type Recipient } from '../core/chat';
import { exportChat, quotation } from '../core/chat-export';
import { fileProblem } from '../core/problems';
import { currentLocale, isolate, t } from '../text';
import type { RoomContext } from './context';

export const authorOf = ({ own, name }: ChatMessage): string => (own ? t('you') : name);

export const replyingTo = ({ own, name }: ChatMessage): string => (own ? t('replyToOwn') : t('replyToName', { name }));

/** The text of a message's toast. */
export function announcement({ name, text, to }: ChatMessage): string {
  return to ? t('privateMessageFrom', { name, text: quotation(text) }) : `${isolate(name)}: ${isolate(quotation(text))}`;
}

/** The messages of a room as the content of a text file. */
export function chatText(state: ChatState, room: string): string {
  const time = new Intl.DateTimeFormat(currentLocale(), { dateStyle: 'medium', timeStyle: 'short' });
  const title = t('chatOf', { room });
  // In front of the name, where a guest cannot put it: the role is always there.
  const nameOf = ({ name, isHost, identity }: ChatMessage): string => (identity ? `[${t(isHost ? 'host' : 'guest')}] ${name}` : name);
  return exportChat(state, { title, nameOf, timeOf: at => time.format(at), privateTo: names => t('privateTo', { names }) });
}

export class Chat {
  state = $state.raw(initialChat);
  /** The authors of the messages, who may have left. */
  readonly authors = $derived([...new Map(this.state.messages.map(({ identity, name }) => [identity, { identity, name }])).values()]);
  /** The messages, with a number after each name that several people have. */
  readonly messages = $derived(this.state.messages.map(message => this.labelled(message)));
  /** The server's limits; 0 bytes where it accepts no files. */
  limits = $state.raw<FileLimits>({ bytes_max: 0, types: [] });
  /** The recipient of the user's next message; `undefined` for everyone. */
  recipient = $state.raw<Recipient>();
  /** The message to which the user replies. */
  replied = $state.raw<ChatMessage>();
  /** Files whose upload is not complete, by message id. */
  private readonly files = new Map<string, File>();

  constructor(private readonly context: RoomContext) {
    const { session, channel, notices } = context;
    session.fileLimits().then(
      limits => (this.limits = limits),
      // Other LiveKit servers have no file API.
      () => undefined,
    );
    channel.on('chat-deleted', event => {
      if (!event) return;
      this.apply({ ...event, type: 'delete' });
      notices.clear('chat');
    });
  }

  apply(event: ChatEvent): void {
    this.state = chat(this.state, event);
  }

  send(text: string): void {
    void this.deliver(this.write(text, this.replied ? { replyTo: this.replied.id } : {}));
    this.replied = undefined;
  }

  sendFile(file: File): void {
    const problem = fileProblem(file, this.limits);
    if (problem) {
      this.context.notices.problem(problem);
      return;
    }
    const sent: SentFile = { id: '', name: file.name, bytes: file.size };
    const message = this.write(fileText(sent), { file: sent });
    this.files.set(message.id, file);
    void this.deliver(message);
  }

  async deliver(message: ChatMessage): Promise<void> {
    const { id, file } = message;
    this.apply({ type: 'state', id, state: 'sending' });
    try {
      const complete = file ? { ...message, file: await this.upload(id, file) } : message;
      // The user has been moved during the upload.
      if (!this.context.isCurrent()) throw new Error(t('changingRooms'));
      await this.context.session.sendChat(complete);
      this.apply({ type: 'state', id, state: 'sent' });
    } catch (error) {
      if (file) this.context.notices.problem(t('fileNotSent', { file: file.name, reason: error instanceof Error ? error.message : t('serverSlow') }));
      // The chat of the former room is no longer shown.
      if (!file && !this.context.isCurrent()) this.context.notices.problem(`${t('notSent')} ${isolate(quotation(message.text))}`);
      this.apply({ type: 'state', id, state: 'failed' });
    }
  }

  /** Deletes a message for everyone; for hosts. */
  async delete({ id, identity }: ChatMessage): Promise<void> {
    await this.context.channel.request('chat/delete', { id, identity });
    this.apply({ type: 'delete', id, identity });
  }

  saveFile(file: SentFile): void {
    this.context.session.saveFile(file).catch(() => this.context.notices.problem(t('fileNotDownloaded', { file: file.name })));
  }

  /** Saves all messages as a text file. */
  save(): void {
    saveText(this.context.fileName(t('chat'), 'txt'), chatText({ ...this.state, messages: this.messages }, this.context.title));
  }

  private labelled(message: ChatMessage): ChatMessage {
    const { label } = this.context;
    if ([message, ...(message.to ?? [])].every(person => label(person) === person.name)) return message;
    const to = message.to?.map(recipient => ({ ...recipient, name: label(recipient) }));
    return { ...message, name: label(message), ...(to ? { to } : {}) };
  }

  private write(text: string, more: Partial<ChatMessage>): ChatMessage {
    const { identity = '', plainName, name: shownName = t('you'), isHost = false } = this.context.me() ?? {};
    const name = plainName ?? shownName;
    const to = this.recipient ? { to: [this.recipient] } : {};
    const message: ChatMessage = { id: newId(), identity, name, isHost, own: true, text, at: Date.now(), state: 'sending', ...to, ...more };
    this.apply({ type: 'message', message });
    return message;
  }

  /** Uploads a message's file unless that is done. */
  private async upload(id: string, file: SentFile): Promise<SentFile> {
    const waiting = this.files.get(id);
    const sent = waiting ? await this.context.session.sendFile(waiting, done => this.apply({ type: 'file', id, done }), 'chat') : file;
    this.files.delete(id);
    this.apply({ type: 'file', id, file: sent });
    return sent;
  }
}
