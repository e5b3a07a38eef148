// The breakout rooms of the meeting. The main room has the plan, and answers requests from every room.
import type { BreakoutState } from '../../api/room';
import { WARNING_MS } from '../core/breakouts';
import { duration } from '../core/format';
import { mainRoomSigns, NO_SIGNS } from '../core/signs';
import { recall, remember } from '../../shared/store';
import type { MethodOf, RoomBody } from '../room-requests';
import { playSound } from '../sounds.svelte';
import { t } from '../text';
import type { SharedState } from '../shared-state';
import type { Notices } from './notices.svelte';

/** Events have only a part of the state. */
type Plan = Pick<BreakoutState, 'open' | 'rooms'> & Partial<BreakoutState>;
/** The requests whose reply is the state. */
type PlanMethod = Exclude<MethodOf<'breakouts'>, 'breakouts/work'>;

export class Breakouts {
  plan = $state.raw<Plan>({ open: false, rooms: [], room: 0 });
  /** Milliseconds since the epoch; `undefined` without a timer. */
  endsAt = $state<number>();
  readonly announcement = $derived(this.plan.open && this.plan.message ? t('toAllRooms', this.plan.message) : '');
  /** The time left, shortly before the rooms close. */
  countdown = $state<string>();
  /** Whether the main room is recorded or streamed, while the user is in a breakout room. */
  mainRoom = $state.raw(NO_SIGNS);
  readonly help = $derived((this.plan.open && this.plan.help) || []);
  readonly work = $derived(this.plan.work ?? []);
  private seenWork = $state.raw<ReadonlySet<string>>(new Set(recall('seenWork')?.split(' ')));
  readonly hasNewWork = $derived(!this.plan.open && this.work.some(({ id }) => !this.seenWork.has(id)));
  /** Numbers of the latest request, and of the latest one that was answered: responses can overtake each other. */
  private requested = 0;
  private answered = 0;

  constructor(
    private readonly shared: SharedState,
    private readonly notices: Notices,
    /** Whether a panel may cover the card with the host's message. */
    isCovered: () => boolean,
  ) {
    shared.on('breakouts', event => {
      if (event) this.update(event);
      this.refresh();
    });
    shared.on('breakouts-message', event => {
      if (!event) return;
      this.plan = { ...this.plan, message: event };
      if (isCovered()) notices.inform(this.announcement);
    });
    shared.onConnected(() => this.refresh());
  }

  ask<Method extends PlanMethod>(method: Method, body: RoomBody<Method>): Promise<boolean> {
    return this.notices.run(this.request(method, body));
  }

  /** Updates the countdown, and announces its start to the groups. */
  tick(now: number): void {
    const left = (this.endsAt ?? Infinity) - now;
    const time = left <= WARNING_MS ? duration(Math.max(0, left)) : undefined;
    if (time && !this.countdown && this.plan.room) {
      this.notices.inform([t('roomsCloseIn', { time }), mainRoomSigns(this.mainRoom)].filter(Boolean).join(' · '));
      playSound('closing');
    }
    this.countdown = time;
  }

  markWorkSeen(): void {
    const ids = this.work.map(({ id }) => id);
    this.seenWork = new Set(ids);
    remember('seenWork', ids.join(' '));
  }

  refresh(): void {
    this.request('breakouts/state', {}).catch((error: unknown) => console.warn('breakouts/state', error));
  }

  private async request<Method extends PlanMethod>(method: Method, body: RoomBody<Method>): Promise<void> {
    const number = ++this.requested;
    const plan = await this.shared.request(method, body);
    if (method === 'breakouts/state' && number < this.answered) return;
    this.answered = Math.max(this.answered, number);
    this.update(plan);
  }

  private update(next: Plan): void {
    if (next.help?.some(room => room !== next.room && !this.help.includes(room))) playSound('hand');
    this.plan = { ...this.plan, ...next, ...(next.open ? {} : { message: undefined }) };
    this.endsAt = next.open && typeof next.remaining_ms === 'number' ? Date.now() + next.remaining_ms : undefined;
  }
}
