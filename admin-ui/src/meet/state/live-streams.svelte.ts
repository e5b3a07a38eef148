// The live streams of a room, for a user who may start them.
import { type Egress, hasWatchPage, isRunning, outputsOf } from '../core/streams';
import type { RecordingLayout } from '../recording';
import type { Streams } from '../streams';
import { t } from '../text';

/** Intervals at which the streams are requested with their dialog open and closed, milliseconds. */
const OPEN_MS = 1000;
const CLOSED_MS = 3000;

export class LiveStreams {
  /** The running streams, and those that have failed while this page followed them. */
  all = $state.raw<readonly Egress[]>([]);
  readonly running = $derived(this.all.filter(isRunning));
  private link = $state.raw<{ readonly id: string; readonly url: string }>();
  readonly watchLink = $derived(this.running.some(({ egress_id }) => egress_id === this.link?.id) ? this.link?.url : undefined);
  /** Number of requests and changes, by which a late list is recognised. */
  private version = 0;
  private timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly streams: Streams,
    private readonly isShown: () => boolean,
    private readonly problem: (text: string) => void,
  ) {}

  start(url: string | undefined, layout: RecordingLayout): Promise<void> {
    return this.change(async () => {
      this.all = [await this.streams.start(url, layout)];
    });
  }

  stop(): Promise<void> {
    return this.change(async () => {
      for (const { egress_id } of this.running) {
        await this.streams.stop(egress_id);
        this.all = this.all.filter(stream => stream.egress_id !== egress_id);
      }
    });
  }

  async refresh(): Promise<void> {
    this.pause();
    const { version } = this;
    // While a node is replaced, the last state stays.
    const listed = await this.streams.list().catch(() => undefined);
    if (version !== this.version) return;
    if (listed) this.update(listed);
    if (this.isShown() || this.running.length > 0) this.timer = setTimeout(() => void this.refresh(), this.isShown() ? OPEN_MS : CLOSED_MS);
    const id = this.running.find(hasWatchPage)?.egress_id;
    if (!id || !this.isShown() || id === this.link?.id) return;
    const url = await this.streams.watchLink(id).catch((error: unknown) => console.warn('no link to the watch page', error));
    if (url && id !== this.link?.id) this.link = { id, url };
  }

  /** Stops the requests until the next `refresh`. */
  pause(): void {
    this.version += 1;
    clearTimeout(this.timer);
  }

  private async change(act: () => Promise<void>): Promise<void> {
    this.pause();
    try {
      await act();
    } finally {
      void this.refresh();
    }
  }

  private update(listed: readonly Egress[]): void {
    const wasLive = new Set(this.all.flatMap(outputsOf).flatMap(({ url, state }) => (state === 'live' ? [url] : [])));
    const before = new Map(this.all.map(({ egress_id, status }) => [egress_id, status]));
    this.all = listed.filter(stream => isRunning(stream) || before.has(stream.egress_id));
    if (this.all.flatMap(outputsOf).some(({ url, state }) => state === 'connecting' && wasLive.has(url))) this.problem(t('streamInterrupted'));
    for (const { egress_id, status, error } of this.all) {
      if (!this.isShown() && status === 'EGRESS_FAILED' && before.get(egress_id) !== status)
        this.problem(t('streamEnded', { reason: error || t('noReason') }));
    }
  }
}
