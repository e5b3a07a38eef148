// Keeps the session through failures: notices a silent node, continues at another one, and waits for the user's network to return.
import { ConnectionState, DefaultReconnectPolicy, type ReconnectPolicy, type Room, RoomEvent } from 'livekit-client';
import { withCameraLimit } from './camera-subscriptions';
import { OtherNodes } from './other-nodes';
import { watchSilence } from './silence-watch';

/** Pause between two searches for another node while the connection is interrupted, milliseconds. */
const SEARCH_MS = 500;
/** Interval at which the list of the other nodes is read, milliseconds: nodes join and leave during a meeting. */
const NODES_MS = 60_000;
/** Time for which a device without a network stays in the meeting, milliseconds. Its devices are open meanwhile. */
const OFFLINE_MS = 5 * 60_000;
/** Time for further attempts after the network has returned, and the pause between them, milliseconds. */
const RETURN_MS = 30_000;
const RETRY_MS = 2000;

interface Access {
  readonly url: string;
  readonly token: string;
}

/** The LiveKit client's own policy ends a meeting after less than a minute in a tunnel. */
export function patientPolicy(): ReconnectPolicy {
  const usual = new DefaultReconnectPolicy();
  let offlineAt = Number.NEGATIVE_INFINITY;
  return {
    nextRetryDelayInMs(context) {
      if (!navigator.onLine) offlineAt = performance.now();
      const awaitsNetwork = performance.now() - offlineAt < RETURN_MS && context.elapsedMs < OFFLINE_MS;
      return usual.nextRetryDelayInMs(context) ?? (awaitsNetwork ? RETRY_MS : null);
    },
  };
}

const isInterrupted = (state: ConnectionState): boolean => state === ConnectionState.SignalReconnecting || state === ConnectionState.Reconnecting;

export class Failover {
  readonly otherNodes = new OtherNodes();
  private isSearching = false;
  private nodesTimer: ReturnType<typeof setInterval> | undefined;
  private stopWatching: (() => void) | undefined;

  constructor(
    private readonly room: Room,
    private readonly access: () => Access,
    private readonly changeUrl: (url: string) => void,
  ) {
    room
      .on(RoomEvent.SignalReconnecting, () => void this.findOtherNode())
      .on(RoomEvent.Reconnecting, () => void this.findOtherNode())
      .on(RoomEvent.Connected, () => this.connected())
      .on(RoomEvent.Reconnected, () => this.connected())
      .on(RoomEvent.Disconnected, () => this.stop());
  }

  /** Whether the node answers the checks of a peer connection, which it does also while everybody is muted. */
  get hasMedia(): boolean {
    const { publisher, subscriber } = this.room.engine?.pcManager ?? {};
    return [publisher, subscriber].some(transport => ['connected', 'completed'].includes(transport?.getICEConnectionState() ?? ''));
  }

  private connected(): void {
    const refresh = (): void => void this.otherNodes.refresh(this.access().url, this.access().token);
    clearInterval(this.nodesTimer);
    this.nodesTimer = setInterval(refresh, NODES_MS);
    refresh();
    this.stopWatching ??= watchSilence(this.room);
  }

  private stop(): void {
    clearInterval(this.nodesTimer);
    this.stopWatching?.();
    this.stopWatching = undefined;
  }

  /** Continues at another node if the current one no longer responds. Otherwise the LiveKit client reconnects by itself. */
  private async findOtherNode(): Promise<void> {
    if (this.isSearching) return;
    this.isSearching = true;
    while (isInterrupted(this.room.state)) {
      const url = await this.otherNodes.successorOf(this.access().url);
      if (url && isInterrupted(this.room.state)) this.reconnectThrough(url);
      await new Promise(resolve => setTimeout(resolve, SEARCH_MS));
    }
    this.isSearching = false;
  }

  /** Sends the LiveKit client's further attempts to another node, where it resumes the same session. */
  private reconnectThrough(url: string): void {
    this.changeUrl(url);
    // The client has no public way to change its server.
    Object.assign(this.room.engine, { url: withCameraLimit(url) });
    // An attempt at a machine without power would last longer than the session is kept.
    this.room.engine.client.ws?.close();
  }
}
