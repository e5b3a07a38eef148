//! Tracks: their source layers, each with a history that all subscribers share, and their subscribers.

use super::replay::Replay;
use crate::backhaul::BackhaulId;
use crate::backhaul::media_header::LAYERS_MAX;
use crate::backhaul::message::Supply;
use crate::codec::{Codec, Kind, SendSection};
use crate::command::{Preference, VideoLimit};
use crate::downtrack::{History, Subscription};
use crate::forward::bit_rate::BitRate;
use crate::forward::probation::Probation;
use crate::forward::speaker::Speech;
use crate::id::TrackKey;
use crate::packet::SourcePacket;
use std::time::{Duration, Instant};

/// Bytes of headers and authentication tag that a packet has besides its payload.
pub(super) const PACKET_OVERHEAD: usize = 40;

/// A layer counts as stopped if its newest packet is this much older than the track's newest packet. Subscribers see a
/// frozen picture until then. Encoders may drop some frames of a layer, but not half a second.
pub(super) const LAYER_TIMEOUT: Duration = Duration::from_millis(500);
/// Longest pause of a whole track during which its layers do not count as stopped. Of a shared screen in which nothing
/// moves, encoders send one frame per second and layer, not all at once (LiveKit waits 2 s for screen shares).
const STILL_PICTURE_MAX: Duration = Duration::from_secs(2);
/// Spatial layers that allocation supports.
const LAYERS: usize = 3;

/// One incoming stream of a track: a simulcast layer in one codec.
pub(super) struct Source {
    pub(super) layer: u8,
    pub(super) codec: Codec,
    /// Identifies the numbering of the source's packets, unique among all workers.
    pub(super) numbering_id: u64,
    /// Highest sequence number so far; 0 = none.
    pub(super) newest: u64,
    pub(super) history: History,
    pub(super) rate: SourceRate,
    pub(super) probation: Probation,
    /// The publisher's latest sender report for this stream.
    pub(super) report: Option<SourceReport>,
}

impl Source {
    /// Creates a source without packets.
    pub(super) fn new(layer: u8, codec: Codec, kind: Kind, numbering_id: u64) -> Self {
        let history = History::new(kind);
        let rate = SourceRate::default();
        Self { layer, codec, numbering_id, newest: 0, history, rate, probation: Probation::default(), report: None }
    }
}

/// A publisher's sender report and its arrival time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SourceReport {
    pub(super) at: Instant,
    pub(super) ntp: u64,
    pub(super) rtp: u32,
}

/// One subscription of a track.
pub(super) struct Subscriber {
    /// Index of the subscribing peer.
    pub(super) peer: usize,
    /// Codec that the subscriber receives; `None` = the track's codec (audio).
    pub(super) codec: Option<Codec>,
    pub(super) preference: Preference,
    pub(super) subscription: Subscription,
    pub(super) replay: Option<Box<Replay>>,
    /// The limit of load shedding that this worker has reported; `None` before the first allocation.
    pub(super) limit: Option<VideoLimit>,
    /// Whether congestion or load shedding has paused the subscription.
    pub(super) congested: bool,
    /// Share of lost packets in the subscriber's last report, 0.0 to 1.0.
    pub(super) reported_loss: Option<f32>,
    /// Packets sent until the last quality evaluation.
    pub(super) evaluated_packets: u64,
    pub(super) evaluated_octets: u64,
    /// Numbering of the source that was being sent when the subscriber or its publisher migrated.
    pub(super) last_numbering_id: Option<u64>,
}

impl Subscriber {
    /// Creates a subscription to which nothing was sent yet.
    pub(super) fn new(peer: usize, codec: Option<Codec>, preference: Preference, subscription: Subscription) -> Self {
        Self {
            peer,
            codec,
            preference,
            subscription,
            replay: None,
            limit: None,
            congested: false,
            reported_loss: None,
            evaluated_packets: 0,
            evaluated_octets: 0,
            last_numbering_id: None,
        }
    }

    /// The subscriber's preference within the limit of load shedding.
    pub(super) fn allowed(&self) -> Preference {
        self.limit.map_or(self.preference, |limit| limit.apply(self.preference))
    }
}

/// Another worker with subscribers of a track.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SubscriberWorker {
    pub(super) worker: usize,
    /// Layers that it needs, as bits.
    pub(super) layers: u8,
}

impl SubscriberWorker {
    pub(super) const fn needs(&self, layer: u8) -> bool {
        layer < LAYERS_MAX && self.layers & (1 << layer) != 0
    }
}

/// A backhaul to another node with subscribers of a track.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SubscriberBackhaul {
    pub(super) backhaul: BackhaulId,
    /// Layers that it carries, as bits.
    pub(super) layers: u8,
}

impl SubscriberBackhaul {
    pub(super) const fn needs(&self, layer: u8) -> bool {
        layer < LAYERS_MAX && self.layers & (1 << layer) != 0
    }
}

/// One track. It exists while it has a publisher or a subscriber.
pub(super) struct Track {
    pub(super) key: TrackKey,
    pub(super) kind: Kind,
    pub(super) publisher: Option<usize>,
    /// The publisher's worker, if it is another one and known.
    pub(super) publisher_worker: Option<usize>,
    /// The backhaul on which this worker receives the track, if its publisher is at another node.
    pub(super) from_backhaul: Option<BackhaulId>,
    /// Other workers with subscribers, if this worker is the track's origin.
    pub(super) subscriber_workers: Vec<SubscriberWorker>,
    /// Backhauls of this worker on which other nodes request the track.
    pub(super) subscriber_backhauls: Vec<SubscriberBackhaul>,
    /// Time at which the other workers were last sent the bit rates.
    pub(super) info_sent_at: Option<Instant>,
    pub(super) muted: bool,
    /// Latest speech of the publisher.
    pub(super) speech: Option<Speech>,
    pub(super) sources: Vec<Source>,
    /// All subscribers, sorted by peer and SSRC. The forwarding path iterates over them for every packet.
    pub(super) subscribers: Vec<Subscriber>,
    /// Packets that wait to be forwarded, as source index and sequence number.
    pub(super) pending: Vec<(u8, u64)>,
}

impl Track {
    /// Creates a track without publisher and subscribers.
    pub(super) fn new(key: TrackKey, kind: Kind) -> Self {
        Self {
            key,
            kind,
            publisher: None,
            publisher_worker: None,
            from_backhaul: None,
            subscriber_workers: Vec::new(),
            subscriber_backhauls: Vec::new(),
            info_sent_at: None,
            speech: None,
            muted: false,
            sources: Vec::new(),
            subscribers: Vec::new(),
            pending: Vec::new(),
        }
    }

    /// Whether the track enters the node at this worker, from its publisher or from a backhaul.
    pub(super) fn is_origin(&self) -> bool {
        self.publisher.is_some() || self.from_backhaul.is_some()
    }

    /// Whether this worker sends the track to peers or on backhauls.
    pub(super) fn is_forwarded(&self) -> bool {
        !self.subscribers.is_empty() || !self.subscriber_backhauls.is_empty()
    }

    /// Whether anybody gets the track from this worker.
    pub(super) fn is_wanted(&self) -> bool {
        self.is_forwarded() || !self.subscriber_workers.is_empty()
    }

    /// Whether a subscriber, here or elsewhere, receives this layer.
    pub(super) fn is_received(&self, layer: u8) -> bool {
        self.subscribers.iter().any(|subscriber| subscriber.subscription.accepts(layer))
            || self.subscriber_workers.iter().any(|other| other.needs(layer))
            || self.subscriber_backhauls.iter().any(|backhaul| backhaul.needs(layer))
    }

    /// Returns the position of a subscription among the subscribers, or the position at which to insert it.
    pub(super) fn place_of(&self, peer: usize, ssrc: u32) -> Result<usize, usize> {
        self.subscribers.binary_search_by_key(&(peer, ssrc), |one| (one.peer, one.subscription.ssrc()))
    }

    /// Returns one peer's subscription.
    pub(super) fn subscriber(&self, peer: usize, ssrc: u32) -> Option<&Subscriber> {
        self.place_of(peer, ssrc).ok().and_then(|place| self.subscribers.get(place))
    }

    /// Returns one peer's subscription.
    pub(super) fn subscriber_mut(&mut self, peer: usize, ssrc: u32) -> Option<&mut Subscriber> {
        self.place_of(peer, ssrc).ok().and_then(|place| self.subscribers.get_mut(place))
    }

    /// Returns all subscriptions of one peer.
    pub(super) fn subscribers_of(&mut self, peer: usize) -> &mut [Subscriber] {
        let first = self.subscribers.partition_point(|one| one.peer < peer);
        let count = self.subscribers[first..].partition_point(|one| one.peer == peer);
        &mut self.subscribers[first..first + count]
    }

    /// Adds a subscription, or replaces the one with the same peer and SSRC.
    pub(super) fn add_subscriber(&mut self, subscriber: Subscriber) {
        match self.place_of(subscriber.peer, subscriber.subscription.ssrc()) {
            Ok(place) => self.subscribers[place] = subscriber,
            Err(place) => self.subscribers.insert(place, subscriber),
        }
    }

    /// Returns the codec for a subscriber: the first one of its payload types in which the track is published.
    pub(super) fn codec_for(&self, section: &SendSection) -> Option<Codec> {
        match self.kind {
            Kind::Audio => None,
            Kind::Video => section
                .payloads
                .iter()
                .map(|payload| payload.codec)
                .find(|codec| self.sources.iter().any(|source| source.codec == *codec))
                .or(section.payloads.first().map(|payload| payload.codec)),
        }
    }

    /// Pauses or resumes every subscription.
    pub(super) fn set_muted(&mut self, muted: bool) {
        if std::mem::replace(&mut self.muted, muted) == muted {
            return;
        }

        // Pictures from a muted time must never be replayed.
        self.sources.iter_mut().for_each(|source| source.history.forget_key_frame());
        for subscriber in &mut self.subscribers {
            if muted {
                subscriber.subscription.pause();
            } else {
                subscriber.subscription.resume();
            }
        }
    }

    /// Returns the numbering of the source that a subscriber is being sent.
    pub(super) fn numbering_id_of(&self, subscriber: &Subscriber) -> Option<u64> {
        let layer = subscriber.subscription.newest_source()?.0;
        let sent =
            |source: &&Source| source.layer == layer && subscriber.codec.is_none_or(|codec| codec == source.codec);
        self.sources.iter().find(sent).map(|source| source.numbering_id)
    }

    /// Removes the sources. Subscribers remember the numbering that they were sent.
    pub(super) fn clear_sources(&mut self) {
        self.take_sources();
    }

    /// Like [`Self::clear_sources`], and returns them.
    pub(super) fn take_sources(&mut self) -> Vec<Source> {
        let numbering_ids: Vec<_> =
            self.subscribers.iter().map(|subscriber| self.numbering_id_of(subscriber)).collect();
        for (subscriber, numbering_id) in self.subscribers.iter_mut().zip(numbering_ids) {
            subscriber.last_numbering_id = numbering_id.or(subscriber.last_numbering_id);
        }
        self.pending.clear();
        std::mem::take(&mut self.sources)
    }

    /// Continues subscriptions with the source's numbering, and restarts the others. The source comes from another
    /// worker.
    pub(super) fn continue_or_restart_subscribers(&mut self, source: usize) {
        let layer = self.sources[source].layer;
        let numbering_id = self.sources[source].numbering_id;
        for subscriber in
            self.subscribers.iter_mut().filter(|subscriber| subscriber.last_numbering_id != Some(numbering_id))
        {
            subscriber.subscription.source_restarted(layer);
        }
    }

    /// Continues a migrated subscription if the source here has the same numbering, and restarts it otherwise.
    pub(super) fn continue_or_restart_subscriber(&mut self, peer: usize, ssrc: u32) {
        let Some(subscriber) = self.subscriber(peer, ssrc) else { return };
        let (Some(last_numbering_id), Some(numbering_id)) =
            (subscriber.last_numbering_id, self.numbering_id_of(subscriber))
        else {
            return;
        };

        if let Some(subscriber) = self.subscriber_mut(peer, ssrc)
            && last_numbering_id != numbering_id
            && let Some((layer, _)) = subscriber.subscription.newest_source()
        {
            subscriber.subscription.source_restarted(layer);
        }
    }

    /// Adds the source of a publisher that has migrated here. A source with the same numbering stays, with its history.
    pub(super) fn import_source(&mut self, layer: u8, codec: Codec, numbering_id: u64) -> usize {
        let known = self.sources.iter().position(|source| source.layer == layer && source.codec == codec);
        match known {
            Some(place) if self.sources[place].numbering_id == numbering_id => place,
            Some(place) => {
                self.pending.retain(|(source, _)| usize::from(*source) != place);
                self.sources[place] = Source::new(layer, codec, self.kind, numbering_id);
                self.restart_source(place);
                place
            }
            None => {
                self.sources.push(Source::new(layer, codec, self.kind, numbering_id));
                let place = self.sources.len() - 1;
                self.restart_mismatched_subscribers(place);
                place
            }
        }
    }

    /// Restarts the subscriptions that were sent another numbering.
    fn restart_mismatched_subscribers(&mut self, source: usize) {
        let layer = self.sources[source].layer;
        let numbering_id = self.sources[source].numbering_id;
        let other = |subscriber: &&mut Subscriber| {
            subscriber.last_numbering_id.is_some_and(|last_numbering_id| last_numbering_id != numbering_id)
        };
        for subscriber in self.subscribers.iter_mut().filter(other) {
            if subscriber.subscription.newest_source().is_some_and(|(current, _)| current == layer) {
                subscriber.subscription.source_restarted(layer);
            }
        }
    }

    /// Restarts all subscriptions of a source whose numbering has changed.
    pub(super) fn restart_source(&mut self, source: usize) {
        let layer = self.sources[source].layer;
        self.sources[source].report = None;
        for subscriber in &mut self.subscribers {
            subscriber.subscription.source_restarted(layer);
        }
    }
}

/// Bytes and bit rate of one source, by spatial layer.
#[derive(Clone, Copy, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct SourceRate {
    bytes: [u64; LAYERS],
    pub(super) rates_bps: [BitRate; LAYERS],
    #[serde(skip)]
    measured_at: Option<Instant>,
    #[serde(skip)]
    pub(super) last_packet: Option<Instant>,
    /// Timestamp of the newest frame, and the time between the frame before it and its first packet.
    #[serde(skip)]
    frame: u32,
    #[serde(skip)]
    pub(super) pause: Duration,
    #[serde(skip)]
    pub(super) supply: Supply,
    pub(super) spatial_seen: u8,
    pub(super) temporal_seen: u8,
}

impl SourceRate {
    /// Counts one packet. Returns whether it starts a key frame with which the layer continues after a stop.
    pub(super) fn count(&mut self, now: Instant, packet: &SourcePacket<'_>) -> bool {
        let spatial = usize::from(packet.info.spatial).min(LAYERS - 1);
        self.bytes[spatial] += (packet.payload.len() + PACKET_OVERHEAD) as u64;
        self.spatial_seen = self.spatial_seen.max(spatial as u8);
        self.temporal_seen = self.temporal_seen.max(packet.info.temporal);

        let last = self.last_packet.replace(now);
        if packet.timestamp == self.frame && last.is_some() {
            return false;
        }

        self.frame = packet.timestamp;
        self.pause = last.map_or(Duration::ZERO, |last| now.saturating_duration_since(last)).min(STILL_PICTURE_MAX);
        let is_resumed = self.pause >= LAYER_TIMEOUT && packet.info.key_frame && packet.info.frame_start;
        if is_resumed && self.bps() == 0 {
            // The rest of this interval would make the layer seem cheap.
            self.measured_at = None;
        }

        is_resumed
    }

    /// Whether the last two frames came without a stop.
    pub(super) fn is_steady(&self, now: Instant) -> bool {
        let is_recent = |last: Instant| now.saturating_duration_since(last) < LAYER_TIMEOUT;
        self.pause < LAYER_TIMEOUT && self.last_packet.is_some_and(is_recent)
    }

    pub(super) fn refresh(&mut self, now: Instant) {
        let Some(since) = self.measured_at.replace(now) else {
            self.bytes = [0; LAYERS];
            return;
        };
        let seconds = now.saturating_duration_since(since).as_secs_f64().max(0.001);
        for (rate, bytes) in self.rates_bps.iter_mut().zip(self.bytes) {
            rate.add(bytes as f64 * 8.0 / seconds);
        }
        self.bytes = [0; LAYERS];
    }

    /// Returns the bit rate of all layers of the source.
    pub(super) fn bps(&self) -> u64 {
        self.rates_bps.iter().map(BitRate::bps).sum::<f64>() as u64
    }
}
