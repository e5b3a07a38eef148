// The rules that hosts set in one room: who may join, who waits, and what the others may do.
import type { EntryMode, EntryState, Lock, LockState, WaitingGuest } from '../../api/room';
import type { MethodOf, RoomBody } from '../room-requests';
import { playSound } from '../sounds.svelte';
import type { RoomContext } from './context';

export class Rules {
  entry = $state.raw<EntryState>({ mode: 'open', wait_for_host: false, waiting: [] });
  locks = $state.raw<LockState>({ everybody: [], may_unmute: true });
  /** Guests who wait while the meeting has no host. */
  stranded = $state(0);

  constructor(private readonly context: RoomContext) {
    const { channel } = context;
    channel.on('entry', event => (event ? this.setEntry(event) : this.refresh()));
    channel.on('locks', event => (event ? (this.locks = event) : this.refresh()));
    channel.on('hosts', event => this.setStranded(event?.stranded ?? 0));
    channel.onConnected(() => this.refresh());
  }

  /** The request for the locks also makes the server mark the hosts. */
  refresh(): void {
    const { channel, session } = this.context;
    const warn = (error: unknown): void => console.warn('the rules of the room were not received', error);
    channel.request('locks/state', {}).then(state => (this.locks = state), warn);
    if (session.host()) channel.request('entry/state', {}).then(state => this.setEntry(state), warn);
    channel.request('hosts/state', {}).then(state => this.setStranded(state.stranded), warn);
  }

  changeEntry(change: { mode: EntryMode } | { wait_for_host: boolean }): Promise<boolean> {
    return this.askEntry('entry/mode', change);
  }

  /** Admits or denies the people whom the host has seen in the list; others may have come since. */
  decide(decision: 'admit' | 'refuse', guests: readonly WaitingGuest[]): Promise<boolean> {
    return this.askEntry(`entry/${decision}`, { identities: guests.map(({ identity }) => identity) });
  }

  /** Without `identity`, for everybody. */
  setLock(lock: Lock, isLocked: boolean, identity?: string): Promise<boolean> {
    const request = this.context.channel.request('locks/set', { locks: { [lock]: isLocked }, identity });
    return this.context.notices.run(request.then(state => (this.locks = state)));
  }

  private askEntry<Method extends MethodOf<'entry'>>(method: Method, body: RoomBody<Method>): Promise<boolean> {
    return this.context.notices.run(this.context.channel.request(method, body).then(state => this.setEntry(state)));
  }

  private setStranded(count: number): void {
    if (this.stranded === 0 && count > 0) playSound('knock');
    this.stranded = count;
  }

  private setEntry(next: EntryState): void {
    const known = new Set(this.entry.waiting.map(({ identity }) => identity));
    this.entry = next;
    if (next.mode === 'waiting' && next.waiting.some(({ identity }) => !known.has(identity))) playSound('knock');
  }
}
