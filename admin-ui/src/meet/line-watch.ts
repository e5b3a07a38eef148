// Measures the packet loss of the user's own tracks and of some others, and corrects the qualities that the server reports.
import { ConnectionState, type Participant, type Room, RoomEvent, type TrackPublication } from 'livekit-client';
import { LineLoss, LOSS_MS, type LossVerdict, type TrackCounters } from './core/line-loss';
import type { Person, Quality } from './core/model';
import type { SharedState } from './shared-state';

/** Topic on which a page reports that its own packets get lost. */
const TOPIC = 'starling.line';
/** Other participants whose tracks are measured, the latest speakers first. Each track costs a call to another thread. */
const SENDERS_MAX = 3;
const NO_LOSS: LossVerdict = { isUploadPoor: false, isOwnPoor: false, poorSenders: new Set() };

type Report = Record<string, number | string | undefined>;

async function countersOf({ track, trackSid }: TrackPublication, { identity, isLocal }: Participant): Promise<TrackCounters> {
  const stats = await (track as { getRTCStatsReport?: () => Promise<RTCStatsReport | undefined> } | undefined)?.getRTCStatsReport?.();
  const reports = [...((stats as Map<string, Report> | undefined)?.values() ?? [])];
  const sum = (type: string, field: string): number =>
    reports.filter(report => report.type === type).reduce((total, report) => total + Number(report[field] ?? 0), 0);

  if (isLocal) {
    const lost = sum('outbound-rtp', 'retransmittedPacketsSent') + sum('remote-inbound-rtp', 'packetsLost');
    return { track: trackSid, sender: undefined, packets: sum('outbound-rtp', 'packetsSent'), lost };
  }
  // The number of retransmissions would include the server's probes for bandwidth.
  const lost = sum('inbound-rtp', 'packetsLost') + sum('inbound-rtp', 'nackCount');
  return { track: trackSid, sender: identity, packets: sum('inbound-rtp', 'packetsReceived') + sum('inbound-rtp', 'packetsLost'), lost };
}

const flowing = (participant: Participant): TrackPublication[] =>
  participant.getTrackPublications().filter(({ track, isMuted }) => track && !isMuted);

export class LineWatch {
  private loss = new LineLoss();
  private verdict = NO_LOSS;
  private timer: ReturnType<typeof setInterval> | undefined;

  constructor(
    private readonly room: Room,
    private readonly shared: SharedState,
  ) {
    shared.onBroadcast(TOPIC, (_, identity) => this.loss.reported(identity, performance.now()));
    room
      .on(RoomEvent.Connected, () => (this.timer ??= setInterval(() => void this.measure(), LOSS_MS)))
      .on(RoomEvent.Reconnected, () => this.reset())
      .on(RoomEvent.Disconnected, () => clearInterval(this.timer));
  }

  qualityOf({ identity, isLocal, quality }: Person): Quality {
    const { isOwnPoor, poorSenders } = this.verdict;
    if (quality === 'lost') return quality;
    if (isLocal ? isOwnPoor : poorSenders.has(identity)) return 'poor';
    // The server also counts the gaps that a sender's line has caused against each receiver.
    return quality === 'poor' && poorSenders.size > 0 && !isOwnPoor ? 'good' : quality;
  }

  /** The packets that an interruption has cost say nothing about the line. */
  private reset(): void {
    this.loss = new LineLoss();
    this.verdict = NO_LOSS;
  }

  private async measure(): Promise<void> {
    const { room } = this;
    if (room.state !== ConnectionState.Connected) return this.reset();
    const spokeAt = ({ lastSpokeAt }: Participant): number => lastSpokeAt?.getTime() ?? 0;
    const senders = [...room.remoteParticipants.values()].filter(other => flowing(other).length > 0).sort((a, b) => spokeAt(b) - spokeAt(a));
    const watched = [room.localParticipant, ...senders.slice(0, SENDERS_MAX)];
    const results = await Promise.allSettled(watched.flatMap(participant => flowing(participant).map(track => countersOf(track, participant))));

    const counters = results.flatMap(result => (result.status === 'fulfilled' ? result.value : []));
    this.verdict = this.loss.observe(counters, performance.now());
    if (this.verdict.isUploadPoor) this.shared.broadcast(TOPIC, {});
  }
}
