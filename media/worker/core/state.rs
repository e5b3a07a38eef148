//! State of one media worker: its peers, tracks and queues, and the events for the control plane.

use super::backlog::Backlog;
use super::backlog_budget::BacklogBudget;
use super::cascade::Cascade;
use super::forwarding_queue::ForwardingQueue;
use super::migrated_peers::{MigratedPeers, RelayedDatagram};
use super::pacers::Pacers;
use super::peer::{Peer, PeerSender};
use super::pressure::PressureMeter;
use super::room_audio::RoomAudio;
use super::track::Track;
use super::worker_routes::WorkerRoutes;
use crate::codec::Channel;
use crate::command::{FeedbackCounts, MediaEvent, PeerEnd, Shedding, SpeechThreshold};
use crate::id::{Path, PeerId, RoomKey, TrackKey};
use crate::worker::standby_paths::StandbyPaths;
use bytes::{Bytes, BytesMut};
use slab::Slab;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::time::{Duration, Instant};

/// Time for which a busy worker may delay the timers of peers, also those of NACKs and key frame requests.
const URGENT_SLACK: Duration = Duration::from_millis(5);
/// The same for the allocations and reports of viewers, and for speaker updates. It exceeds the interval of audio packets.
const ROUTINE_SLACK: Duration = Duration::from_millis(25);

/// Events that one worker keeps while the control plane's queue is full. Beyond it speaker and quality events are
/// dropped, which later ones replace, and path events, without which a datagram relay lasts longer. Other events are
/// kept; their number is limited by peers, layers and [`DATA_EVENTS_MAX`].
const EVENTS_SOFT_MAX: usize = 65_536;
/// Data messages that may wait for the control plane: the windows of 32 senders. Further ones are dropped and counted.
const DATA_EVENTS_MAX: usize = 65_536;

/// Configuration of one core.
#[derive(Clone, Debug, Default)]
pub(crate) struct CoreConfig {
    pub(crate) hold: Duration,
    pub(crate) allow_pause: bool,
    pub(crate) speech: SpeechThreshold,
    pub(crate) congestion_control: bool,
    pub(crate) slow_reader_threshold: u64,
    pub(crate) gcm: bool,
    pub(crate) test_switches: bool,
    /// Whether a TURN server gets the datagrams of its clients.
    pub(crate) has_turn_server: bool,
    pub(crate) standby_paths: StandbyPaths,
}

/// Counters of one worker.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counters {
    pub(super) datagrams_in: u64,
    pub(super) bytes_in: u64,
    /// RTP packets from publishers.
    pub(super) packets_in: u64,
    /// Requests that this worker sends to publishers.
    pub(super) to_publishers: FeedbackCounts,
    /// Requests that this worker receives from subscribers.
    pub(super) from_subscribers: FeedbackCounts,
    pub(super) datagrams_refused: u64,
    /// Datagrams that this worker has received for peers of other workers, and those that others have received for it.
    pub(super) datagrams_handed_over: u64,
    pub(super) datagrams_from_workers: u64,
    pub(super) packets_forwarded: u64,
    pub(super) retransmissions: u64,
    pub(super) handshakes_dropped: u64,
}

/// Numbers of received datagrams and forwarded packets.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TurnTraffic {
    pub(crate) datagrams_in: u64,
    pub(crate) packets_forwarded: u64,
}

/// Peers, tracks and subscriptions of one worker.
#[derive(Default)]
pub(crate) struct WorkerCore {
    pub(super) config: CoreConfig,
    pub(super) peers: Slab<Peer>,
    /// The sending side by peer index. Separate from the peers, so that forwarding touches only the memory that it
    /// needs.
    pub(super) peer_senders: Vec<Option<PeerSender>>,
    pub(super) by_id: HashMap<PeerId, usize>,
    pub(super) by_ufrag: HashMap<Box<[u8]>, usize>,
    pub(super) by_path: HashMap<Path, usize>,
    /// Room and index of each peer.
    pub(super) by_room: BTreeSet<(RoomKey, usize)>,
    pub(super) tracks: Slab<Track>,
    pub(super) track_by_key: HashMap<TrackKey, usize>,
    pub(super) rooms: BTreeMap<RoomKey, RoomAudio>,
    pub(super) forwarding: ForwardingQueue,
    pub(super) pacing: Pacers,
    pub(super) migrated_peers: MigratedPeers,
    pub(super) backlog_budget: BacklogBudget,
    pub(super) routes: WorkerRoutes,
    /// Datagrams for the TURN server.
    pub(super) turn_requests: VecDeque<(Path, BytesMut)>,
    pub(super) backlog: Backlog,
    pub(super) cascade: Cascade,
    pub(super) events: VecDeque<MediaEvent>,
    data_events: usize,
    pub(super) counters: Counters,
    /// Counters at the start of the current turn.
    turn_start: TurnTraffic,
    /// The longest wait of input since the last [`MediaCommand::Measure`](crate::command::MediaCommand::Measure).
    pub(super) lag: Duration,
    pub(super) pressure: PressureMeter,
    pub(super) shedding: Shedding,
    /// Time of the next visits.
    pub(super) next_tick: Option<Instant>,
    /// The same without the allocations and reports of peers that publish nothing, and without speaker updates.
    pub(super) next_urgent_tick: Option<Instant>,
    /// Buffer for outgoing RTCP, reused.
    pub(super) rtcp: Vec<u8>,
}

impl WorkerCore {
    pub(crate) fn new(config: CoreConfig) -> Self {
        Self { config, shedding: Shedding::NONE, rtcp: Vec::with_capacity(1500), ..Self::default() }
    }

    /// Drops the whole state after a panic and reports the end of every peer to the control plane.
    pub(crate) fn reset_after_panic(&mut self) {
        let peers: Vec<PeerId> = self.by_id.keys().copied().collect();
        let waiting = std::mem::take(&mut self.events);
        let data_events = self.data_events;
        let config = self.config.clone();
        let cascade = std::mem::take(&mut self.cascade).reset_after_panic();
        let routes = std::mem::take(&mut self.routes).reset_after_panic();
        *self = Self { cascade, routes, shedding: self.shedding, ..Self::new(config) };
        self.events = waiting;
        self.data_events = data_events;
        self.events.extend(peers.into_iter().map(|peer| MediaEvent::PeerEnded { peer, end: PeerEnd::Fault }));
    }

    /// Records the duration of a turn, during which new input had to wait. `backlog` is the time for which the datagrams
    /// that it has left in a socket have waited. Returns the traffic of the turn.
    pub(crate) fn finish_turn(&mut self, took: Duration, backlog: Option<Duration>) -> TurnTraffic {
        self.lag = self.lag.max(self.pressure.finish_turn(took, backlog));
        let Counters { datagrams_in, datagrams_from_workers, packets_forwarded, .. } = self.counters;
        let datagrams_in = datagrams_in + datagrams_from_workers;
        let before = std::mem::replace(&mut self.turn_start, TurnTraffic { datagrams_in, packets_forwarded });
        TurnTraffic {
            datagrams_in: datagrams_in - before.datagrams_in,
            packets_forwarded: packets_forwarded - before.packets_forwarded,
        }
    }

    /// Returns the next event for the control plane.
    pub(crate) fn poll_event(&mut self) -> Option<MediaEvent> {
        let event = self.events.pop_front()?;
        if matches!(event, MediaEvent::Data { .. }) {
            self.data_events -= 1;
        }
        Some(event)
    }

    /// Whether events wait for the control plane.
    pub(crate) fn has_events(&self) -> bool {
        !self.events.is_empty()
    }

    /// Returns the next datagram for a peer of another worker or node.
    pub(crate) fn poll_relayed(&mut self) -> Option<RelayedDatagram> {
        self.migrated_peers.poll()
    }

    /// Returns the next datagram for the TURN server, with its path.
    pub(crate) fn poll_turn_request(&mut self) -> Option<(Path, BytesMut)> {
        self.turn_requests.pop_front()
    }

    /// Returns the latest time for the next `handle_timeout`. On a busy worker, the timers of peers wait for a turn that a
    /// packet causes.
    pub(crate) fn poll_timeout(&self, is_busy: bool) -> Option<Instant> {
        let late = |tick: Option<Instant>, slack| tick.map(|tick| if is_busy { tick + slack } else { tick });
        let ticks = [late(self.next_tick, ROUTINE_SLACK), late(self.next_urgent_tick, URGENT_SLACK)];
        let exact = [self.forwarding.due(self.config.hold), self.pacing.due(), self.cascade.backhauls.poll_timeout()];
        ticks.into_iter().chain(exact).flatten().min()
    }

    /// Schedules the worker's next wake-up for `due` at the latest.
    pub(super) fn wake_by(&mut self, due: Instant) {
        self.next_tick = Some(self.next_tick.map_or(due, |tick| tick.min(due)));
        self.next_urgent_tick = Some(self.next_urgent_tick.map_or(due, |tick| tick.min(due)));
    }

    /// Queues a data message for the control plane.
    pub(super) fn push_data(&mut self, index: usize, channel: Channel, payload: Bytes) {
        if self.data_events >= DATA_EVENTS_MAX {
            return count_dropped_data("overload", 1);
        }
        let peer = &self.peers[index];
        let credit = matches!(channel, Channel::Reliable | Channel::Custom).then(|| peer.window.take(payload.len()));
        self.data_events += 1;
        self.events.push_back(MediaEvent::Data { peer: peer.id, channel, payload, credit });
    }

    /// Queues an event that the control plane can do without. Drops it beyond [`EVENTS_SOFT_MAX`].
    pub(super) fn push_replaceable(&mut self, event: MediaEvent) {
        if self.events.len() < EVENTS_SOFT_MAX {
            self.events.push_back(event);
        }
    }
}

/// Counts data messages that a receiver does not get.
pub(super) fn count_dropped_data(reason: &'static str, messages: usize) {
    if messages > 0 {
        metrics::counter!("starling_actors_data_dropped_total", "reason" => reason).increment(messages as u64);
    }
}
