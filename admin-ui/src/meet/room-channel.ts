// Requests and events of one room. After a move to another room, nothing of the old room reaches the new one, or the other way round.
import type { SharedState } from './shared-state';

export interface RoomChannel extends SharedState {
  /** Ends all listeners. Requests that are under way still go to their room. */
  close(): void;
}

/** `events` are those of the user's current room; `request` sends to this room only. */
export function roomChannel(events: SharedState, request: SharedState['request'], isCurrent: () => boolean): RoomChannel {
  const subscriptions = new Set<() => void>();
  let isClosed = false;
  const isOpen = (): boolean => !isClosed && isCurrent();
  const guarded =
    <Values extends unknown[]>(listener: (...values: Values) => void) =>
    (...values: Values): void =>
      void (isOpen() && listener(...values));
  const keep = (unsubscribe: () => void): (() => void) => {
    subscriptions.add(unsubscribe);
    return () => void (subscriptions.delete(unsubscribe) && unsubscribe());
  };
  return {
    request,
    on: (type, listener) => keep(events.on(type, guarded(listener))),
    broadcast: guarded((topic: string, message: object) => events.broadcast(topic, message)),
    onBroadcast: (topic, listener) => keep(events.onBroadcast(topic, guarded(listener))),
    onConnected: listener => keep(events.onConnected(guarded(listener))),
    close() {
      isClosed = true;
      for (const unsubscribe of subscriptions) unsubscribe();
      subscriptions.clear();
    },
  };
}
