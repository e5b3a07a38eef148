// The types of a room's requests and events, by their names.
import type { RoomEvent, RoomRequests } from '../api/room';

/** A request only reads its body, so it accepts read-only arrays at any depth. */
type Frozen<T> = { readonly [Key in keyof T]: Frozen<T[Key]> };

/** `FEATURE/METHOD`. */
export type RoomMethod = keyof RoomRequests;
export type MethodOf<Feature extends string> = Extract<RoomMethod, `${Feature}/${string}`>;
export type RoomBody<Method extends RoomMethod> = Frozen<RoomRequests[Method]['body']>;
export type RoomReply<Method extends RoomMethod> = RoomRequests[Method]['reply'];

export type EventType = RoomEvent['type'];
/** `undefined` if the event has no content, or was too large to be sent: request the state then. */
export type EventContent<Type extends EventType> = NonNullable<Extract<RoomEvent, { type: Type }>['event']> | undefined;
