// The polls of one room, and the options that the user has selected but not yet sent.
import { SvelteMap, SvelteSet } from 'svelte/reactivity';
import type { Poll } from '../../api/room';
import { newId } from '../../shared/new-id';
import { saveText } from '../../shared/save-file';
import { separatorOf, spreadsheet } from '../../shared/spreadsheet';
import { type NewPoll, pollRows } from '../core/polls';
import type { MethodOf, RoomBody } from '../room-requests';
import { t } from '../text';
import type { RoomContext } from './context';

export class Polls {
  all = $state.raw<readonly Poll[]>([]);
  /** Kept apart from the polls, which each vote of anybody replaces. */
  private readonly selections = new SvelteMap<string, readonly number[]>();
  /** Ids of the polls that the user has seen or dismissed. */
  private readonly seen = new SvelteSet<string>();
  /** The latest poll that the user can answer and has not seen. */
  readonly fresh = $derived(this.all.findLast(poll => !poll.closed && poll.choices === null && !this.seen.has(poll.id) && !this.isOwn(poll)));
  private isReading = false;
  private isOutdated = false;

  constructor(private readonly context: RoomContext) {
    context.channel.on('polls', () => void this.refresh());
    context.channel.onConnected(() => void this.refresh());
  }

  selection(poll: Poll): readonly number[] {
    return this.selections.get(poll.id) ?? poll.choices ?? [];
  }

  select(poll: Poll, option: number, isSelected: boolean): void {
    const others = poll.multiple ? this.selection(poll).filter(other => other !== option) : [];
    this.selections.set(poll.id, isSelected ? [...others, option] : others);
  }

  markSeen(): void {
    for (const { id } of this.all) this.seen.add(id);
  }

  create(poll: NewPoll): Promise<void> {
    return this.send('polls/create', { id: newId(), ...poll });
  }

  vote(poll: Poll): Promise<void> {
    return this.send('polls/vote', { id: poll.id, choices: this.selection(poll) });
  }

  close({ id }: Poll): Promise<void> {
    return this.send('polls/close', { id });
  }

  delete({ id }: Poll): Promise<void> {
    return this.send('polls/delete', { id });
  }

  save(): void {
    const rows = [[t('question'), t('option'), t('votes'), t('names')], ...pollRows(this.all)];
    saveText(this.context.fileName(t('polls'), 'csv'), spreadsheet(rows, separatorOf(navigator.language)), 'text/csv');
  }

  private isOwn({ manages, author }: Poll): boolean {
    return manages && author === this.context.me()?.name;
  }

  private async send<Method extends MethodOf<'polls'>>(method: Method, body: RoomBody<Method>): Promise<void> {
    await this.context.channel.request(method, body);
    await this.refresh();
  }

  /** Events that arrive during a request cause one further request. */
  private async refresh(): Promise<void> {
    this.isOutdated = true;
    if (this.isReading) return;
    this.isReading = true;
    try {
      while (this.isOutdated) {
        this.isOutdated = false;
        this.all = (await this.context.channel.request('polls/list', {})).polls ?? [];
      }
    } catch (error) {
      // Other LiveKit servers have no polls.
      console.warn('polls', error);
    } finally {
      this.isReading = false;
    }
  }
}
