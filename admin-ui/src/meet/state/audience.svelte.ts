// The number of people in one room, and the search in its audience.
import type { FoundPeople } from '../../api/room';
import { headcount } from '../core/audience';
import type { RoomContext } from './context';

export class Audience {
  /** Whether the room has had participants that the client does not list. */
  exists = $state(false);
  private listed = $state(0);
  private counted = $state(0);
  private isListLocked = $state(false);
  readonly headcount = $derived(headcount(this.listed, this.counted, this.exists || this.isListLocked));

  constructor(private readonly context: RoomContext) {}

  /** A count above the list may only be outdated, so the page asks the server whether there is an audience. */
  update(listed: number, counted: number, isListLocked: boolean): void {
    this.isListLocked = isListLocked;
    if (listed === this.listed && counted === this.counted) return;
    [this.listed, this.counted] = [listed, counted];
    if (this.exists || isListLocked || counted <= listed) return;
    this.context.channel.request('people/search', { limit: 0 }).then(
      ({ audience }) => (this.exists ||= audience > 0),
      error => console.warn('the size of the audience was not received', error),
    );
  }

  /** For hosts only. */
  search(text: string): Promise<FoundPeople> {
    return this.context.channel.request('people/search', { text, only_audience: true });
  }
}
