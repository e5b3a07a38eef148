// The breakout rooms of the meeting. The main room has the plan, and answers requests from every room.
import { t } from '../text';
import type { SharedState } from '../shared-state';
import type { Notices } from './notices.svelte';

interface Announcement {
  readonly name: string;
  readonly text: string;
}

interface Plan {
  readonly open: boolean;
  readonly rooms: readonly string[];
  readonly may_choose?: boolean;
  /** `null` without a timer. */
  readonly remaining_ms?: number | null;
  /** The user's room; 0 is the main room. */
  readonly room?: number;
  /** The latest message to all rooms. */
  readonly message?: Announcement | undefined;
  /** For hosts. */
  readonly people?: readonly { readonly identity: string; readonly name: string; readonly room: number }[];
}

export class Breakouts {
  plan = $state.raw<Plan>({ open: false, rooms: [], room: 0 });
  /** Milliseconds since the epoch; `undefined` without a timer. */
  endsAt = $state<number>();
  readonly announcement = $derived(this.plan.open && this.plan.message ? t('toAllRooms', this.plan.message) : '');

  constructor(
    private readonly shared: SharedState,
    private readonly notices: Notices,
    /** Whether a panel may cover the card with the host's message. */
    isCovered: () => boolean,
  ) {
    shared.on('breakouts', event => {
      if (event) this.update(event as Plan);
      this.refresh();
    });
    shared.on('breakouts-message', event => {
      if (!event) return;
      this.plan = { ...this.plan, message: event as Announcement };
      if (isCovered()) notices.inform(this.announcement);
    });
    shared.onConnected(() => this.refresh());
  }

  ask(method: 'open' | 'assign' | 'choose' | 'timer' | 'message' | 'close', body: object): Promise<boolean> {
    return this.notices.run(this.request(method, body));
  }

  refresh(): void {
    this.request('state', {}).catch((error: unknown) => console.warn('breakouts/state', error));
  }

  private async request(method: string, body: object): Promise<void> {
    this.update(await this.shared.request<Plan>(`breakouts/${method}`, body));
  }

  private update(next: Plan): void {
    this.plan = { ...this.plan, ...next, ...(next.open ? {} : { message: undefined }) };
    this.endsAt = next.open && typeof next.remaining_ms === 'number' ? Date.now() + next.remaining_ms : undefined;
  }
}
