// Requests to the room's host for chat history, polls, notes and so on, and the events that it sends.
import { ConnectionState, type Room, RoomEvent, type RoomEventCallbacks } from 'livekit-client';
import { readToken } from './core/token';
import { apiBase } from './recording';
import { type RoomChannel, roomChannel } from './room-channel';
import type { EventContent, EventType, RoomBody, RoomMethod, RoomReply } from './room-requests';
import { ApiError, refusal } from './twirp';

/** Topic of the server's events. */
const TOPIC = 'starling.meeting';
/** Timeout of one attempt, milliseconds. */
const ATTEMPT_MS = 5000;
/** Time for which a request is repeated while its node or the room's host is replaced, milliseconds. */
const REPEAT_MS = 20_000;
/** The same for the state of a feature, which the page would otherwise lack until its next change. */
const REPEAT_STATE_MS = 300_000;
/** Pause between two attempts, milliseconds. */
const PAUSE_MS = 300;
/** The same once the usual time for a request is over. */
const LONG_PAUSE_MS = 3000;

/** Requests whose bodies have people's content, which must not leave the page of an encrypted meeting. */
const WITH_CONTENT: readonly RoomMethod[] = ['polls/create', 'questions/ask', 'documents/update', 'slides/add', 'slides/draw', 'breakouts/message'];

/** Requests for the state of a feature, which a page sends once after each connection. */
const STATES: readonly RoomMethod[] = ['entry/state', 'locks/state', 'hosts/state', 'breakouts/state', 'webinar/state', 'polls/list', 'questions/list', 'chat/history'];

/** Each `on…` returns the function that removes its listener. */
export interface SharedState {
  /**
   * Sends a request to the room's host. It is repeated if a node dies meanwhile, so that `body` needs ids by which the host recognises
   * a repetition.
   */
  request<Method extends RoomMethod>(method: Method, body: RoomBody<Method>): Promise<RoomReply<Method>>;
  on<Type extends EventType>(type: Type, listener: (event: EventContent<Type>) => void): () => void;
  /** Sends the other participants a message that may get lost, such as a position. */
  broadcast(topic: string, message: object): void;
  onBroadcast(topic: string, listener: (message: unknown, identity: string) => void): () => void;
  /** Called after each connection of the room: events may have been missed. */
  onConnected(listener: () => void): () => void;
}

export class RoomSharedState implements SharedState {
  private readonly listeners = new Set<{ readonly type: string; readonly listener: (event: unknown) => void }>();

  constructor(
    private readonly room: Room,
    private readonly access: () => { url: string; token: string },
    private readonly isEncrypted = false,
  ) {
    room.on(RoomEvent.DataReceived, (payload, participant, _, topic) => {
      // Messages of participants always have a sender.
      if (topic === TOPIC && !participant) this.receive(payload);
    });
  }

  /** The channel of the room in which the user is now. */
  channel(): RoomChannel {
    const { name } = this.room;
    let own = '';
    // The token names the room of a request, and a move replaces it.
    const token = (): string => {
      if (readToken(this.access().token)?.room === name) own = this.access().token;
      if (!own) throw new Error('the token for this room has not arrived yet');
      return own;
    };
    return roomChannel(this, (method, body) => this.request(method, body, token), () => this.room.name === name);
  }

  async request<Method extends RoomMethod>(method: Method, body: RoomBody<Method>, token = (): string => this.access().token): Promise<RoomReply<Method>> {
    if (this.isEncrypted && WITH_CONTENT.includes(method)) throw new Error(`${method} is off in an encrypted meeting`);
    const began = Date.now();
    const end = began + (STATES.includes(method) ? REPEAT_STATE_MS : REPEAT_MS);
    for (;;) {
      try {
        return (await this.attempt(method, body, token())) as RoomReply<Method>;
      } catch (error) {
        if (!isTemporary(error) || Date.now() > end || this.room.state === ConnectionState.Disconnected) throw error;
        await new Promise((resolve) => setTimeout(resolve, Date.now() - began < REPEAT_MS ? PAUSE_MS : LONG_PAUSE_MS));
      }
    }
  }

  on<Type extends EventType>(type: Type, listener: (event: EventContent<Type>) => void): () => void {
    const entry = { type, listener: listener as (event: unknown) => void };
    this.listeners.add(entry);
    return () => void this.listeners.delete(entry);
  }

  broadcast(topic: string, message: object): void {
    const payload = new TextEncoder().encode(JSON.stringify(message));
    void this.room.localParticipant.publishData(payload, { reliable: false, topic }).catch(() => undefined);
  }

  onBroadcast(topic: string, listener: (message: unknown, identity: string) => void): () => void {
    const receive: RoomEventCallbacks['dataReceived'] = (payload, participant, _, received) => {
      if (received !== topic || !participant) return;
      try {
        listener(JSON.parse(new TextDecoder().decode(payload)), participant.identity);
      } catch (error) {
        console.warn(`unreadable message on ${topic}`, error);
      }
    };
    this.room.on(RoomEvent.DataReceived, receive);
    return () => void this.room.off(RoomEvent.DataReceived, receive);
  }

  onConnected(listener: () => void): () => void {
    this.room.on(RoomEvent.Connected, listener).on(RoomEvent.Reconnected, listener).on(RoomEvent.Moved, listener);
    if (this.room.state === ConnectionState.Connected) listener();
    return () => void this.room.off(RoomEvent.Connected, listener).off(RoomEvent.Reconnected, listener).off(RoomEvent.Moved, listener);
  }

  private async attempt(method: RoomMethod, body: unknown, token: string): Promise<unknown> {
    const { url } = this.access();
    const response = await fetch(`${apiBase(url)}/meet/room/${method}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(ATTEMPT_MS),
    });
    if (!response.ok) throw await refusal(response);
    return response.json();
  }

  private receive(payload: Uint8Array): void {
    try {
      const { type, event } = JSON.parse(new TextDecoder().decode(payload)) as { type: string; event?: unknown };
      for (const entry of this.listeners) if (entry.type === type) entry.listener(event ?? undefined);
    } catch (error) {
      console.warn('unreadable event of the server', error);
    }
  }
}

/** The node is dying or starting, or the room is between two hosts. While the user is in the meeting, the room exists. */
const isTemporary = (error: unknown): boolean => !(error instanceof ApiError) || error.status >= 500 || error.message.startsWith('no such participant in the room');
