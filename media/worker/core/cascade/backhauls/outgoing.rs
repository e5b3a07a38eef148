//! The sending end of a backhaul: the requested tracks, the packets that it has sent, and the layers that it withholds.

use super::link::{IDLE_INTERVAL, Link};
use crate::backhaul::cipher::{CONTENT_BYTES_MAX, Direction};
use crate::backhaul::congestion::{Advice, Congestion};
use crate::backhaul::media_header::{LAYERS_MAX, MEDIA_HEADER_BYTES, MediaHeader, Part};
use crate::backhaul::message::{Feedback, Heartbeat, Interest};
use crate::backhaul::parity::{PROTECTED_BYTES_MAX, ParityEncoder};
use crate::backhaul::shedding::Step;
use crate::backhaul::{BackhaulId, BackhaulKeys};
use crate::codec::Kind;
use crate::id::TrackKey;
use crate::packet::SourcePacket;
use crate::worker::arena::SendArena;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

/// Tracks that one node may request; further interests are ignored.
const SERVED_MAX: usize = 16_384;
/// Time after which an interest that was not renewed ends.
const INTEREST_LIFETIME: Duration = Duration::from_secs(5);
/// Packets that can be repeated: a second of 150 Mbit/s.
const SENT_MAX: usize = 16_384;
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(20);
/// Share of lost datagrams from which audio is sent twice, and the time for which that lasts.
const COPY_LOSS: f32 = 0.01;
const COPY_TIME: Duration = Duration::from_secs(20);
/// Shortest distance between an audio packet and its copy, because losses come in bursts.
const COPY_DISTANCE: Duration = Duration::from_millis(5);
/// Copies that may wait; beyond the limit audio is sent once.
const COPIES_MAX: usize = 1_024;
/// Share of lost datagrams and round trip from which video gets parity, for [`COPY_TIME`].
const PARITY_LOSS: f32 = 0.004;
const PARITY_ROUND_TRIP: Duration = Duration::from_millis(50);
/// Each packet earns one credit and a repetition of video costs this many, so that repair adds at most a third.
const REPEAT_COST: u32 = 3;
const CREDIT_MAX: u32 = 1_024 * REPEAT_COST;

/// A track that the other node requests.
#[derive(Debug)]
pub(super) struct Served {
    pub(super) kind: Kind,
    /// Requested layers, as bits.
    pub(super) layers: u8,
    /// The lowest layer that is withheld; [`LAYERS_MAX`] = none.
    pub(super) limit: u8,
    /// Points after which subscriptions wait for packets, by numbering and sequence number.
    pub(super) resume: Vec<(u64, u64)>,
    version: u64,
    expires_at: Instant,
    /// The last sent state whose changes subscribers need at once: mute, limit and numberings.
    pub(super) announced: Option<(bool, u8, Vec<u64>)>,
}

impl Served {
    /// Returns the layers (bits) that cross.
    pub(super) fn carried(&self) -> u8 {
        self.layers & ((1 << self.limit) - 1)
    }
}

/// The place of a packet in the histories: track, numbering and sequence number.
pub(super) type PacketName = (TrackKey, u64, u64);

/// The sending end of a backhaul.
#[derive(Debug)]
pub(super) struct Outgoing {
    pub(super) link: Link,
    pub(super) served: BTreeMap<TrackKey, Served>,
    /// Tracks whose state is to be sent now, and those whose changed state is sent again at the next tick.
    pub(super) changed: BTreeSet<TrackKey>,
    pub(super) repeated: BTreeSet<TrackKey>,
    /// The newest packets, at their number modulo the length.
    sent: Vec<PacketName>,
    next_number: u64,
    /// Numbers of audio packets with the time of their copy.
    copies: VecDeque<(Instant, u64)>,
    copies_until: Option<Instant>,
    parity: ParityEncoder,
    parity_until: Option<Instant>,
    credit: u32,
    pub(super) heartbeat_at: Option<Instant>,
    pub(super) feedback: Feedback,
    congestion: Congestion,
    /// The lowered limits, in the order of lowering.
    pub(super) steps: Vec<Step>,
}

impl Outgoing {
    pub(super) fn new(now: Instant, backhaul: BackhaulId, keys: &BackhaulKeys) -> Self {
        Self {
            link: Link::new(now, Direction::ToReceiver, backhaul, keys),
            served: BTreeMap::new(),
            changed: BTreeSet::new(),
            repeated: BTreeSet::new(),
            sent: vec![(TrackKey(0), 0, 0); SENT_MAX],
            next_number: 0,
            copies: VecDeque::with_capacity(COPIES_MAX),
            copies_until: None,
            parity: ParityEncoder::default(),
            parity_until: None,
            credit: CREDIT_MAX,
            heartbeat_at: None,
            feedback: Feedback::default(),
            congestion: Congestion::new(now),
            steps: Vec::new(),
        }
    }

    /// Stores or renews an interest. Returns whether it has changed.
    pub(super) fn handle_interest(&mut self, now: Instant, interest: Interest) -> bool {
        let Interest { track, version, demand, resume } = interest;
        let expires_at = now + INTEREST_LIFETIME;
        if let Some(known) = self.served.get_mut(&track).filter(|known| known.version >= version) {
            known.expires_at = expires_at;
            return false;
        }
        let Some((layers, kind)) = demand else { return self.remove(track) };

        let (limit, announced) = match self.served.remove(&track) {
            Some(known) => (known.limit, known.announced),
            None if self.served.len() >= SERVED_MAX => return false,
            None => (LAYERS_MAX, None),
        };
        self.changed.extend(announced.is_none().then_some(track));
        self.served.insert(track, Served { kind, layers, limit, resume, version, expires_at, announced });

        true
    }

    fn remove(&mut self, track: TrackKey) -> bool {
        self.steps.retain(|step| step.track != track);
        self.served.remove(&track).is_some()
    }

    /// Removes the interests that were not renewed, and returns their tracks.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<TrackKey> {
        let expired = self.served.iter().filter(|(_, served)| served.expires_at <= now);
        let mut expired: Vec<TrackKey> = expired.map(|(key, _)| *key).collect();
        expired.retain(|key| self.remove(*key));
        expired
    }

    pub(super) fn handle_feedback(&mut self, now: Instant, feedback: Feedback) -> Option<Advice> {
        if let Some(echo_us) = feedback.echo_us {
            let sample = self.link.clock(now).saturating_sub(Duration::from_micros(echo_us));
            self.link.round_trip = Some(self.link.round_trip.map_or(sample, |known| (known * 7 + sample) / 8));
        }

        if feedback.loss > COPY_LOSS {
            self.copies_until = Some(now + COPY_TIME);
        }
        if feedback.loss > PARITY_LOSS && self.link.round_trip > Some(PARITY_ROUND_TRIP) {
            self.parity_until = Some(now + COPY_TIME);
        }

        self.feedback = feedback;
        self.congestion.handle_feedback(now, &feedback, self.link.round_trip.unwrap_or_default())
    }

    pub(super) fn is_congested(&self, now: Instant) -> bool {
        !self.steps.is_empty() || self.congestion.is_overloaded(now)
    }

    /// Sends a packet under the next number.
    pub(super) fn send_packet(
        &mut self,
        now: Instant,
        source: (TrackKey, u64, u8),
        packet: &SourcePacket<'_>,
        arena: &mut SendArena,
    ) {
        let number = self.next_number;
        self.next_number += 1;
        self.sent[number as usize % SENT_MAX] = (source.0, source.1, packet.sequence);
        self.credit = CREDIT_MAX.min(self.credit + 1);
        self.link.packet_at = Some(now);

        let is_copied = packet.codec.kind() == Kind::Audio && self.copies_until.is_some_and(|until| now < until);
        if is_copied && self.copies.len() < COPIES_MAX {
            self.copies.push_back((now + COPY_DISTANCE, number));
        }
        self.write(now, number, false, source, packet, arena);
    }

    /// Writes the datagrams of a packet, given its number and whether it is a repetition.
    pub(super) fn write(
        &mut self,
        now: Instant,
        number: u64,
        is_repeated: bool,
        (track, numbering_id, layer): (TrackKey, u64, u8),
        packet: &SourcePacket<'_>,
        arena: &mut SendArena,
    ) {
        let mut header =
            MediaHeader { part: Part::Whole, number, is_repeated, track, numbering_id, layer }.write(packet);
        let payload = packet.payload;
        let extensions = packet.extension_bytes;
        let length = payload.len() + extensions.len();

        let is_protected = packet.codec.kind() == Kind::Video
            && !is_repeated
            && self.parity_until.is_some_and(|until| now < until)
            && !self.is_congested(now);
        if MEDIA_HEADER_BYTES + length <= if is_protected { PROTECTED_BYTES_MAX } else { CONTENT_BYTES_MAX } {
            return self.send_content(now, &[&header, payload, extensions], is_protected, arena);
        }

        let half = length.div_ceil(2);
        let payloads = payload.split_at(half.min(payload.len()));
        let extensions = extensions.split_at(half.saturating_sub(payload.len()));
        for (part, payload, extensions) in
            [(Part::First, payloads.0, extensions.0), (Part::Second, payloads.1, extensions.1)]
        {
            header[0] = part as u8;
            self.send_content(now, &[&header, payload, extensions], is_protected, arena);
        }
    }

    fn send_content(&mut self, now: Instant, content: &[&[u8]], is_protected: bool, arena: &mut SendArena) {
        if is_protected && !self.link.destinations.is_empty() {
            self.send_parity(now, arena);
            self.parity.add(now, self.link.counter(), content);
        }
        self.link.bytes += self.link.send(content, arena);
    }

    /// Sends the parity of a group that is complete.
    pub(super) fn send_parity(&mut self, now: Instant, arena: &mut SendArena) {
        if self.parity.is_due(now, self.link.counter()) {
            for content in self.parity.finish(self.feedback.loss) {
                self.link.bytes += self.link.send(&[&content], arena);
            }
        }
    }

    /// Returns the packet that was sent under a number.
    pub(super) fn name_of(&self, number: u64) -> Option<PacketName> {
        let age = self.next_number.checked_sub(number)?;
        (1..=SENT_MAX as u64).contains(&age).then(|| self.sent[number as usize % SENT_MAX])
    }

    /// Whether a packet of this layer may be sent again. Spends credit if so.
    pub(super) fn may_repeat(&mut self, now: Instant, track: TrackKey, layer: u8, kind: Kind) -> bool {
        if kind == Kind::Audio {
            return true;
        }
        let is_withheld = self.served.get(&track).is_some_and(|served| layer >= served.limit);
        let may = !is_withheld && !self.congestion.is_overloaded(now) && self.credit >= REPEAT_COST;
        self.credit -= if may { REPEAT_COST } else { 0 };
        may
    }

    /// Returns the number of the next audio packet whose copy is due.
    pub(super) fn poll_copy(&mut self, now: Instant) -> Option<u64> {
        self.copies.front().filter(|(due, _)| *due <= now)?;
        self.copies.pop_front().map(|(_, number)| number)
    }

    pub(super) fn poll_heartbeat(&mut self, now: Instant) -> Option<Heartbeat> {
        let interval = if self.link.is_active(now) { HEARTBEAT_INTERVAL } else { IDLE_INTERVAL };
        // An address from which nothing comes any more may belong to somebody else by now.
        let is_due = self.link.is_up(now) && self.heartbeat_at.is_none_or(|at| at + interval <= now);
        is_due.then(|| {
            self.heartbeat_at = Some(now);
            Heartbeat {
                at_us: self.link.clock(now).as_micros() as u64,
                next_number: self.next_number,
                round_trip_us: self.link.round_trip.map(|time| u32::try_from(time.as_micros()).unwrap_or(u32::MAX)),
                is_congested: self.is_congested(now),
            }
        })
    }
}
