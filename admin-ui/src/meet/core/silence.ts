// Notices a server that has lost power or its link, seconds before the LiveKit client's ping times out. Media that stop may only
// mean that everybody is muted, so a ping decides.

/** Interval of the observations, milliseconds. */
export const WATCH_MS = 200;
/** Time without media after which the server is pinged. A silent microphone sends a packet every 400 ms. */
const SILENT_MS = 600;
/** Time for the pong, beyond the last known round trip. */
const PONG_MS = 600;
/** Distance between two observations from which the page itself was held up. */
const STALL_MS = 3 * WATCH_MS;

export interface Observation {
  /** A value that rises whenever media arrive. */
  readonly media: number;
  /** Whether the server has answered the latest ping. */
  readonly hasPong: boolean;
  readonly roundTripMs: number;
}

type Phase = { readonly kind: 'quiet' } | { readonly kind: 'flowing' | 'asking'; readonly since: number };

export class Silence {
  private phase: Phase = { kind: 'quiet' };
  private media = 0;
  private observedAt = 0;

  /** Returns what the page has to do. */
  observe({ media, hasPong, roundTripMs }: Observation, now: number): 'ping' | 'resume' | undefined {
    const hasMedia = media > this.media;
    const hasStalled = now - this.observedAt >= STALL_MS;
    this.media = Math.max(this.media, media);
    this.observedAt = now;

    if (hasMedia || (hasStalled && this.phase.kind !== 'quiet')) {
      this.phase = { kind: 'flowing', since: now };
    } else if (this.phase.kind === 'flowing' && now - this.phase.since >= SILENT_MS) {
      this.phase = { kind: 'asking', since: now };
      return 'ping';
    } else if (this.phase.kind === 'asking' && (hasPong || now - this.phase.since >= PONG_MS + roundTripMs)) {
      this.phase = { kind: 'quiet' };
      return hasPong ? undefined : 'resume';
    }
    return undefined;
  }
}
