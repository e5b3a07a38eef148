// Messages about the user's microphone: speech while muted, no signal, and a host's request to unmute.
import { LEVEL_MS, type MicrophoneWarning, MicrophoneWarnings } from '../core/microphone-warning';
import type { Person } from '../core/model';
import { LevelMeter } from '../level-meter';
import type { Session } from '../session';
import { playSound } from '../sounds.svelte';

export class Microphone {
  warning = $state<MicrophoneWarning>();
  isAskedToUnmute = $state(false);
  private meter: LevelMeter | undefined;
  private warnings = new MicrophoneWarnings();
  private readonly dismissed = new Set<MicrophoneWarning>();
  private me: Person | undefined;
  private readonly timer = setInterval(() => this.measure(), LEVEL_MS);

  constructor(private readonly session: Session) {}

  update(me: Person | undefined, hasHost: boolean): void {
    if (!me) return;
    // A request from before a reload is still in the attributes.
    const isNewRequest = this.me !== undefined && me.unmuteRequest !== undefined && me.unmuteRequest !== this.me.unmuteRequest;
    if (isNewRequest && !me.micOn) playSound('knock');
    this.isAskedToUnmute = (this.isAskedToUnmute || isNewRequest) && !me.micOn && me.mayUnmute && hasHost;
    if (me.micOn) this.dismissed.delete('muted');
    this.me = me;
  }

  /** Hides the warning about speech until the user mutes again, and that about silence until the device changes. */
  dismiss(): void {
    if (this.warning) this.dismissed.add(this.warning);
    this.warning = undefined;
  }

  close(): void {
    clearInterval(this.timer);
    this.meter?.close();
  }

  private measure(): void {
    const opened = this.session.microphone();
    const track = opened?.readyState === 'live' ? opened : undefined;
    if (track !== this.meter?.track) {
      this.meter?.close();
      this.meter = track && new LevelMeter(track);
      this.warnings = new MicrophoneWarnings();
      this.dismissed.delete('silent');
    }

    // A user whom a host keeps muted has been told so, and can do nothing about it.
    const level = this.me?.mayUnmute ? this.meter?.level() : undefined;
    const warning = level === undefined || !this.me ? undefined : this.warnings.observe(level, !this.me.micOn, performance.now());
    this.warning = warning && !this.dismissed.has(warning) ? warning : undefined;
  }
}
