// Finds the line that loses packets. The server's quality counts only the loss that remains after retransmissions, and a packet that a
// sender's line has lost is missing at every receiver too. Senders therefore report their own loss.

/** Interval of the observations, milliseconds. */
export const LOSS_MS = 2000;
/** Observations over which a share is calculated. */
const WINDOW = 3;
/** Fewer packets say nothing about a line. */
const PACKETS_MIN = 30;
/** Share of lost packets from which people notice gaps. */
const POOR_SHARE = 0.1;
/** Time for which a sender's report counts, milliseconds. It is repeated, and may get lost. */
const REPORT_MS = 10_000;
/** Time for the senders' reports to arrive before the user's own line is blamed for what it receives, milliseconds. */
const BLAME_MS = 6000;

/** The totals of one track. */
export interface TrackCounters {
  readonly track: string;
  /** Identity of the sender; `undefined` for the user. */
  readonly sender: string | undefined;
  readonly packets: number;
  /** Packets that were lost at first, also if they were sent again. */
  readonly lost: number;
}

export interface LossVerdict {
  readonly isUploadPoor: boolean;
  readonly isOwnPoor: boolean;
  /** Identities of the others whose lines are poor. */
  readonly poorSenders: ReadonlySet<string>;
}

export class LineLoss {
  private history: (readonly TrackCounters[])[] = [];
  private readonly reportedAt = new Map<string, number>();
  private unexplainedSince: number | undefined;

  /** Another participant has reported that its own packets get lost. */
  reported(identity: string, now: number): void {
    this.reportedAt.set(identity, now);
  }

  observe(counters: readonly TrackCounters[], now: number): LossVerdict {
    const isPoor = this.judge(counters);
    this.history = [...this.history, counters].slice(-WINDOW);
    for (const [identity, at] of this.reportedAt) if (now - at > REPORT_MS) this.reportedAt.delete(identity);

    const isUploadPoor = isPoor.get(undefined) ?? false;
    const silent = [...isPoor.keys()].filter(sender => sender !== undefined).filter(sender => !this.reportedAt.has(sender));
    const lossy = silent.filter(sender => isPoor.get(sender));
    const areAllLossy = lossy.length > 0 && lossy.length === silent.length;
    this.unexplainedSince = areAllLossy ? (this.unexplainedSince ?? now) : undefined;

    const isOwnPoor = isUploadPoor || now - (this.unexplainedSince ?? now) >= BLAME_MS;
    // One clean sender proves that the user's own line works.
    return { isUploadPoor, isOwnPoor, poorSenders: new Set([...this.reportedAt.keys(), ...(areAllLossy ? [] : lossy)]) };
  }

  /** For each sender with enough packets in the window, whether too many of them were lost. */
  private judge(counters: readonly TrackCounters[]): Map<string | undefined, boolean> {
    const earlier = this.history.flat();
    const sums = new Map<string | undefined, { packets: number; lost: number }>();
    for (const { track, sender, packets, lost } of counters) {
      const first = earlier.find(counter => counter.track === track);
      // A new connection counts from zero.
      if (!first || packets < first.packets) continue;
      const sum = sums.get(sender) ?? { packets: 0, lost: 0 };
      sums.set(sender, { packets: sum.packets + packets - first.packets, lost: sum.lost + Math.max(0, lost - first.lost) });
    }

    const measured = [...sums].filter(([, { packets }]) => packets >= PACKETS_MIN);
    return new Map(measured.map(([sender, { packets, lost }]) => [sender, lost / packets >= POOR_SHARE]));
  }
}
