// Delivers the user's chat messages in their order. A data channel takes messages that it will never deliver, so each one is pending until
// the room confirms it. A repetition has the same id, and others see it once.
import { ConnectionState, type Room } from 'livekit-client';

/** Pauses before each question whether the room has a message that was sent, milliseconds. */
const RECEIPT_PAUSES_MS = [0, 100, 400, 1000, 1500];
/** Times that a message is sent over a connection which seems to work. It takes half a minute to notice a dead one. */
const ATTEMPTS_MAX = 12;
const SEND_MS = 5000;
const RECONNECT_POLL_MS = 250;

const pause = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms));

export interface Delivery {
  send(): Promise<void>;
  /** Rejects if the room cannot be asked. */
  isReceived(): Promise<boolean>;
}

export class ChatOutbox {
  private last: Promise<unknown> = Promise.resolve();

  constructor(private readonly room: Pick<Room, 'name' | 'state'>) {}

  /** Resolves when the room has the message. Rejects if it does not take it, or the user has left it. */
  add(delivery: Delivery): Promise<void> {
    const { name } = this.room;
    const delivered = this.last.then(() => this.deliver(delivery, name));
    this.last = delivered.catch(() => undefined);
    return delivered;
  }

  private async deliver(delivery: Delivery, roomName: string): Promise<void> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      while (![ConnectionState.Connected, ConnectionState.Disconnected].includes(this.room.state)) await pause(RECONNECT_POLL_MS);
      if (this.room.name !== roomName) break;
      await Promise.race([delivery.send().catch(() => undefined), pause(SEND_MS)]);
      for (const ms of RECEIPT_PAUSES_MS) {
        await pause(ms);
        if (await delivery.isReceived().catch(() => false)) return;
      }
    }
    throw new Error('the room has not received the message');
  }
}
