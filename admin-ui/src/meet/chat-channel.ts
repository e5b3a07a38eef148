// Chat messages on LiveKit's data channel, and those that the room's host has kept.
import { type Room, RoomEvent } from 'livekit-client';
import type { StoredMessage } from '../api/room';
import { ChatOutbox } from './chat-outbox';
import { type ChatMessage, fileAttributes, fileOf, fileText, type Recipient } from './core/chat';
import type { MeetingKey } from './encryption/meeting-key';
import { isHost, isLocked } from './person';
import type { RoomSharedState } from './shared-state';
import { t } from './text';

/** The topic of chat messages in LiveKit's own user interfaces. */
const TOPIC = 'lk.chat';
/** Topics of older clients and of the server API, with a message as JSON. */
const JSON_TOPICS = ['lk-chat-topic', 'lk-chat-update-topic'];
/** Longest accepted text, characters: ten times the limit for sending. */
const TEXT_MAX = 40_000;
/** Streams whose headers are kept while their text arrives. */
const HEADERS_MAX = 100;
/** Time in which messages share one request for the history, milliseconds. */
const HISTORY_DELAY_MS = 700;

/** The parts of a message, named as the server stores them. Only stored messages have all of them. */
type Content = Pick<StoredMessage, 'id' | 'text'> & Partial<StoredMessage>;

/** What livekit-client does not pass to the handler of a text stream. */
type Header = Pick<Content, 'to' | 'reply_to'>;

export interface ChatListener {
  message(message: ChatMessage): void;
  history(messages: readonly ChatMessage[]): void;
  problem(text: string): void;
}

type DataPacket = Parameters<Room['engine']['sendDataPacket']>[0];

export class ChatChannel {
  /** Headers of streams whose text has not arrived, by stream id. */
  private readonly headers = new Map<string, Header>();
  private readonly outbox: ChatOutbox;
  private hasHistory = false;
  private historyTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly room: Room,
    private readonly shared: RoomSharedState,
    private readonly listener: ChatListener,
    private readonly key: MeetingKey | undefined,
  ) {
    this.outbox = new ChatOutbox(room);
    room.on(RoomEvent.SignalConnected, () => room.engine.off('dataPacketReceived', this.observe).on('dataPacketReceived', this.observe));
    room.registerTextStreamHandler(TOPIC, (reader, { identity }) => {
      const { id, attributes } = reader.info;
      reader
        .readAll()
        .then((text) => this.receive(identity, { id, text, attributes, ...this.headers.get(id) }))
        .catch(() => listener.problem(t('messageUnreadable')))
        .finally(() => this.headers.delete(id));
    });
  }

  /** Resolves when the room has the message. */
  send(message: ChatMessage): Promise<void> {
    const channel = this.shared.channel();
    const isReceived = async (): Promise<boolean> => {
      try {
        return (await channel.request('chat/receipt', { id: message.id })).received;
      } catch {
        // Other LiveKit servers give no receipts.
        return !this.hasHistory;
      }
    };
    return this.outbox.add({ send: () => this.write(message), isReceived });
  }

  private async write({ id, text: plain, to, replyTo, file }: ChatMessage): Promise<void> {
    const context = contextOf(this.room.localParticipant.identity, { id, to: to?.map(({ identity }) => identity), reply_to: replyTo });
    const text = this.key ? await this.key.seal(plain, context) : plain;
    const writer = await this.room.localParticipant.streamText({
      topic: TOPIC,
      streamId: id,
      totalSize: new TextEncoder().encode(text).length,
      ...(to ? { destinationIdentities: to.map(({ identity }) => identity) } : {}),
      ...(replyTo ? { replyToStreamId: replyTo } : {}),
      ...(file ? { attributes: fileAttributes(file) } : {}),
    });
    await writer.write(text);
    await writer.close();
  }

  /** Requests the messages from before the user joined, or that were sent during an interruption. */
  async requestHistory(): Promise<void> {
    const { name: room } = this.room;
    try {
      const { now, messages: received } = await this.shared.request('chat/history', {});
      this.hasHistory = true;
      const messages = await Promise.all(received.map((stored) => this.decrypted(stored.identity, stored)));
      if (this.room.name !== room) return;
      const names = new Map(messages.map(({ identity, name }) => [identity, name]));
      // The clocks of server and browser differ.
      const difference = Date.now() - now;
      this.listener.history(messages.map((stored) => this.message(stored.identity, stored, stored.at + difference, names)));
    } catch (error) {
      // Other LiveKit servers have no history.
      console.warn('the history of the chat was not received', error);
    }
  }

  /** Runs before the text of a stream can be read. */
  private readonly observe = ({ value, participantIdentity, destinationIdentities: to }: DataPacket): void => {
    if (value.case === 'streamHeader' && value.value.topic === TOPIC) {
      const { streamId, contentHeader } = value.value;
      this.headers.set(streamId, { to, reply_to: contentHeader.case === 'textHeader' ? contentHeader.value.replyToStreamId : '' });
      const [oldest] = this.headers.keys();
      if (this.headers.size > HEADERS_MAX && oldest !== undefined) this.headers.delete(oldest);
    } else if (value.case === 'chatMessage' && !value.value.deleted) {
      this.receive(participantIdentity, { id: value.value.id, text: value.value.message, to });
    } else if (value.case === 'user' && JSON_TOPICS.includes(value.value.topic ?? '')) {
      const json = readJson(value.value.payload);
      if (json) this.receive(participantIdentity, { ...json, to });
    }
  };

  private scheduleHistory(): void {
    this.historyTimer ??= setTimeout(() => {
      this.historyTimer = undefined;
      void this.requestHistory();
    }, HISTORY_DELAY_MS);
  }

  private receive(identity: string, content: Content): void {
    // Only the history has the names of the guests who are hidden from the user.
    if (identity && isLocked(this.room.localParticipant, 'people') && !this.room.getParticipantByIdentity(identity)) return this.scheduleHistory();
    if (!content.text || identity === this.room.localParticipant.identity) return;
    const show = (shown: Content): void => this.listener.message(this.message(identity, shown, Date.now()));
    if (this.key) void this.decrypted(identity, content).then(show);
    else show(content);
  }

  /** An encrypted meeting shows no text from a sender without the key, not even from the server. */
  private async decrypted<Message extends Content>(identity: string, content: Message): Promise<Message> {
    if (!this.key) return content;
    const text = await this.key.open(content.text, contextOf(identity, content));
    return { ...content, text: text ?? t('notDecrypted'), attributes: {} };
  }

  private message(identity: string, content: Content, at: number, names?: ReadonlyMap<string, string>): ChatMessage {
    const { id, to = [], reply_to: replyTo, attributes, is_edited: edited } = content;
    const nameOf = (one: string): string => this.room.getParticipantByIdentity(one)?.name || names?.get(one) || one || t('server');
    const file = fileOf(attributes);
    const recipients: Recipient[] = to.map((one) => ({ identity: one, name: nameOf(one) }));
    return {
      id,
      identity,
      // A stored message keeps the name under which it was written.
      name: content.name || nameOf(identity),
      isHost: content.is_host ?? isHost(this.room.getParticipantByIdentity(identity)),
      own: identity === this.room.localParticipant.identity,
      text: file ? fileText(file) : content.text.slice(0, TEXT_MAX),
      at,
      state: 'sent',
      ...(recipients.length > 0 ? { to: recipients } : {}),
      ...(replyTo ? { replyTo } : {}),
      ...(edited ? { edited } : {}),
      ...(file ? { file } : {}),
    };
  }
}

/** The parts of a message that its encryption binds to its text. */
function contextOf(author: string, { id, to = [], reply_to = '' }: Omit<Content, 'text'>): unknown[] {
  return ['chat', author, id, to, reply_to];
}

/** A message of an older client. Such clients can send it as a text stream too, and then mark the copy. */
function readJson(payload: Uint8Array): Content | undefined {
  try {
    const { id, message, deleted, ignoreLegacy } = JSON.parse(new TextDecoder().decode(payload)) as Record<string, unknown>;
    return typeof id === 'string' && typeof message === 'string' && !deleted && !ignoreLegacy ? { id, text: message } : undefined;
  } catch {
    return undefined;
  }
}
