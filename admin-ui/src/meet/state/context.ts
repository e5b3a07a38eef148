// The parts of the meeting that a room's state uses.
import type { Person } from '../core/model';
import type { Label } from '../core/namesakes';
import type { RoomChannel } from '../room-channel';
import type { Session } from '../session';
import type { Notices } from './notices.svelte';

export interface RoomContext {
  readonly session: Session;
  readonly channel: RoomChannel;
  readonly notices: Notices;
  readonly title: string;
  /** Whether the user is still in this room. */
  isCurrent(): boolean;
  me(): Person | undefined;
  nameOf(identity: string): string;
  /** The name of a file that the user saves: the meeting's title, the content and the date. */
  fileName(content: string, extension: string): string;
  /** Adds a number to a name that several people have. */
  readonly label: Label;
}
