// The chat: a bounded list of messages with delivery state, and the number of unread ones.
import type { SentFile } from '../../api/routes';
import { size } from './format';

/** Somebody to whom a message is addressed. */
export interface Recipient {
  readonly identity: string;
  readonly name: string;
}

export interface ChatMessage {
  /** Unique among the messages of one participant. */
  readonly id: string;
  readonly identity: string;
  readonly name: string;
  readonly own: boolean;
  /** Whether the author is a host, according to the server. */
  readonly isHost?: boolean;
  readonly text: string;
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly state: 'sending' | 'sent' | 'failed';
  /** Recipients of a private message. */
  readonly to?: readonly Recipient[];
  /** Id of the message to which this one replies. */
  readonly replyTo?: string;
  readonly edited?: boolean;
  /** Its id is empty until the upload is complete. */
  readonly file?: SentFile;
  /** Uploaded part of the file, 0 to 1. */
  readonly done?: number;
}

export interface ChatState {
  readonly messages: readonly ChatMessage[];
  readonly unread: number;
  /** Whether the user sees new messages: the chat is open, scrolled to its end, and in a visible tab. */
  readonly open: boolean;
  /** Whether the messages from before the user joined have arrived. */
  readonly hasHistory: boolean;
}

/** Messages kept: limits the memory of a long meeting. */
export const CHAT_MAX = 500;
/** Longest message that can be sent, characters: fits one LiveKit data packet of 15 kB in any script. */
export const CHAT_TEXT_MAX = 4000;
/** Messages of one participant closer together than this form one group, milliseconds. */
const GROUP_WINDOW = 120_000;

export const initialChat: ChatState = { messages: [], unread: 0, open: false, hasHistory: false };

export type ChatEvent =
  | { readonly type: 'message'; readonly message: ChatMessage }
  | { readonly type: 'history'; readonly messages: readonly ChatMessage[] }
  | { readonly type: 'state'; readonly id: string; readonly state: ChatMessage['state'] }
  | { readonly type: 'file'; readonly id: string; readonly file?: SentFile; readonly done?: number }
  | { readonly type: 'delete'; readonly identity: string; readonly id: string }
  | { readonly type: 'open'; readonly open: boolean };

export function chat(state: ChatState, event: ChatEvent): ChatState {
  switch (event.type) {
    case 'message':
      return receive(state, event.message);
    case 'history':
      return addHistory(state, event.messages);
    case 'state':
      return { ...state, messages: state.messages.map((m) => (m.own && m.id === event.id ? { ...m, state: event.state } : m)) };
    case 'file': {
      const { id, file, done } = event;
      return { ...state, messages: state.messages.map((m) => (m.own && m.id === id ? { ...m, ...(file ? { file } : {}), ...(done === undefined ? {} : { done }) } : m)) };
    }
    case 'delete': {
      const messages = state.messages.filter((m) => m.id !== event.id || m.identity !== event.identity);
      return { ...state, messages, unread: Math.min(state.unread, messages.length) };
    }
    case 'open':
      return { ...state, open: event.open, unread: event.open ? 0 : state.unread };
  }
}

/** Distinguishes the messages of all participants. */
export const keyOf = ({ identity, id }: ChatMessage): string => `${identity.length} ${identity} ${id}`;

/** Adds a message. One with the id of an earlier message of its author replaces that one's text. */
function receive(state: ChatState, message: ChatMessage): ChatState {
  const key = keyOf(message);
  const before = state.messages.find((m) => keyOf(m) === key);
  // Clients send a message both as a text stream and as an older chat packet.
  if (before?.text === message.text) return state;
  if (before) return { ...state, messages: state.messages.map((m) => (m === before ? { ...m, text: message.text, edited: true } : m)) };
  const messages = [...state.messages, message].slice(-CHAT_MAX);
  return { ...state, messages, unread: state.open || message.own ? state.unread : state.unread + 1 };
}

/** Merges the server's messages. Their times and texts count; messages that the server does not have stay. */
function addHistory(state: ChatState, history: readonly ChatMessage[]): ChatState {
  const stored = new Map(history.map((m) => [keyOf(m), m]));
  const updated = state.messages.map((m) => {
    const { at, text, edited, isHost } = stored.get(keyOf(m)) ?? m;
    const isStored = stored.delete(keyOf(m));
    return isStored ? { ...m, at, text, state: 'sent' as const, ...(edited ? { edited } : {}), ...(isHost ? { isHost } : {}) } : m;
  });
  const added = [...stored.values()];
  const messages = [...updated, ...added].sort((a, b) => a.at - b.at).slice(-CHAT_MAX);
  // Messages from before the user joined are not news, those during an interruption are.
  const news = state.hasHistory && !state.open ? added.filter((m) => !m.own).length : 0;
  return { ...state, messages, unread: state.unread + news, hasHistory: true };
}

/** The message to which another one replies, if it is still there. */
export const repliedTo = (state: ChatState, { replyTo }: ChatMessage): ChatMessage | undefined => (replyTo ? state.messages.find(({ id }) => id === replyTo) : undefined);

/** People with whom the user shares a private message, besides the user. */
export function counterparts({ own, identity, name, to }: ChatMessage, me: string): readonly Recipient[] {
  const others = (to ?? []).filter((recipient) => recipient.identity !== me);
  return own ? others : [{ identity, name }, ...others.filter((recipient) => recipient.identity !== identity)];
}

/** Whether two messages have the same recipients. */
const hasSameRecipients = (a: ChatMessage, b: ChatMessage): boolean => JSON.stringify(a.to?.map(({ identity }) => identity)) === JSON.stringify(b.to?.map(({ identity }) => identity));

/** Whether `message` belongs to the group of `before` and needs no name of its own. */
export function continuesGroup(before: ChatMessage | undefined, message: ChatMessage): boolean {
  return before !== undefined && before.identity === message.identity && message.at - before.at < GROUP_WINDOW && hasSameRecipients(before, message);
}

/** Attributes that mark a chat message as a file for other instances of this page. */
export function fileAttributes(file: SentFile): Record<string, string> {
  return { 'file.id': file.id, 'file.name': file.name, 'file.bytes': String(file.bytes) };
}

/** The file of a message; `undefined` for malformed attributes, which any participant can send. */
export function fileOf(attributes: Readonly<Record<string, string>> | undefined): SentFile | undefined {
  const { 'file.id': id, 'file.name': name, 'file.bytes': bytes } = attributes ?? {};
  if (!id || !/^FI_[A-Za-z0-9]{12,60}$/.test(id) || !name || !bytes || !/^\d{1,15}$/.test(bytes)) return undefined;
  return { id, name: name.slice(0, 255), bytes: Number(bytes) };
}

/** The message text that other clients show instead of the file. */
export const fileText = (file: SentFile): string => `${file.name} (${size(file.bytes)})`;

export interface Segment {
  readonly text: string;
  readonly href: string | undefined;
}

const LINK = /https?:\/\/[^\s<>"']+/gi;

/** Splits a message into text and http(s) links; punctuation at the end of a link belongs to the text. */
export function linkify(text: string): Segment[] {
  const segments: Segment[] = [];
  let from = 0;
  for (const match of text.matchAll(LINK)) {
    let link = match[0].replace(/[.,;:!?)\]}]+$/, '');
    // As in Wikipedia's addresses.
    if (link.split('(').length > link.split(')').length && match[0][link.length] === ')') link += ')';
    if (!URL.canParse(link)) continue;
    if (match.index > from) segments.push({ text: text.slice(from, match.index), href: undefined });
    segments.push({ text: link, href: link });
    from = match.index + link.length;
  }
  if (from < text.length) segments.push({ text: text.slice(from), href: undefined });
  return segments;
}
