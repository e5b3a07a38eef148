// Everything that belongs to one room of the meeting. It is discarded when the user moves to another room.
import type { DocumentName } from '../../api/room';
import { Audience } from './audience.svelte';
import { Chat } from './chat.svelte';
import type { RoomContext } from './context';
import { Documents } from './documents.svelte';
import { Polls } from './polls.svelte';
import { Presentation } from './presentation.svelte';
import { Rules } from './rules.svelte';
import { SignsNotice } from './signs-notice.svelte';
import { Webinar } from './webinar.svelte';

export class Room {
  readonly audience: Audience;
  readonly chat: Chat;
  readonly polls: Polls;
  readonly documents: Documents;
  readonly rules: Rules;
  readonly signsNotice = new SignsNotice();
  readonly webinar: Webinar;
  readonly presentation: Presentation;

  constructor(
    readonly context: RoomContext,
    isOpen: (document: DocumentName) => boolean,
  ) {
    this.audience = new Audience(context);
    this.chat = new Chat(context);
    this.polls = new Polls(context);
    this.documents = new Documents(context, isOpen);
    this.rules = new Rules(context);
    this.webinar = new Webinar(context);
    this.presentation = new Presentation(context);
  }

  close(): void {
    this.presentation.close();
    this.context.channel.close();
  }
}
