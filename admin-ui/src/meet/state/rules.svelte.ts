// The rules that hosts set in one room: who may join, who waits, and what the others may do.
import type { Lock } from '../core/locks';
import { playSound } from '../sounds.svelte';
import type { RoomContext } from './context';

export type EntryMode = 'open' | 'waiting' | 'locked';

export interface EntryState {
  readonly mode: EntryMode;
  readonly wait_for_host?: boolean;
  /** In the order of their arrival. */
  readonly waiting: readonly { readonly identity: string; readonly name: string }[];
}

/** The rules for everybody; participants have their own in their attributes. */
interface LockState {
  readonly everybody: readonly Lock[];
  readonly may_unmute: boolean;
}

export class Rules {
  entry = $state.raw<EntryState>({ mode: 'open', waiting: [] });
  locks = $state.raw<LockState>({ everybody: [], may_unmute: true });

  constructor(private readonly context: RoomContext) {
    const { channel } = context;
    channel.on('entry', event => (event ? this.setEntry(event as EntryState) : this.refresh()));
    channel.on('locks', event => (event ? (this.locks = event as LockState) : this.refresh()));
    channel.onConnected(() => this.refresh());
  }

  /** The request for the locks also makes the server mark the hosts. */
  refresh(): void {
    const { channel, session } = this.context;
    const warn = (error: unknown): void => console.warn('the rules of the room were not received', error);
    channel.request<LockState>('locks/state', {}).then(state => (this.locks = state), warn);
    if (session.host()) channel.request<EntryState>('entry/state', {}).then(state => this.setEntry(state), warn);
  }

  changeEntry(change: { mode: EntryMode } | { wait_for_host: boolean }): Promise<boolean> {
    return this.askEntry('mode', change);
  }

  /** Admits or denies the people whom the host has seen in the list; others may have come since. */
  decide(decision: 'admit' | 'refuse', guests: EntryState['waiting']): Promise<boolean> {
    return this.askEntry(decision, { identities: guests.map(({ identity }) => identity) });
  }

  /** Without `identity`, for everybody. */
  setLock(lock: Lock, isLocked: boolean, identity?: string): Promise<boolean> {
    const request = this.context.channel.request<LockState>('locks/set', { locks: { [lock]: isLocked }, identity });
    return this.context.notices.run(request.then(state => (this.locks = state)));
  }

  private askEntry(method: string, body: object): Promise<boolean> {
    return this.context.notices.run(this.context.channel.request<EntryState>(`entry/${method}`, body).then(state => this.setEntry(state)));
  }

  private setEntry(next: EntryState): void {
    const known = new Set(this.entry.waiting.map(({ identity }) => identity));
    if (next.mode === 'waiting' && next.waiting.some(({ identity }) => !known.has(identity))) playSound('knock');
    this.entry = next;
  }
}
