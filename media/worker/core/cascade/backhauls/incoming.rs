//! The receiving end of a backhaul: the layers, key frames and packets that it requests, and its search for a path.

use super::link::{IDLE_INTERVAL, Link};
use crate::backhaul::cipher::Direction;
use crate::backhaul::losses::{LossRate, Losses};
use crate::backhaul::media_header::Reassembly;
use crate::backhaul::message::{Feedback, Heartbeat, Interest, PACKETS_PER_MESSAGE, Request};
use crate::backhaul::parity::ParityDecoder;
use crate::backhaul::{BackhaulId, BackhaulKeys};
use crate::codec::Kind;
use crate::id::{Path, TrackKey};
use crate::worker::arena::SendArena;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Time for which a layer still crosses after its last subscriber, who may soon switch back.
const LAYER_HOLD: Duration = Duration::from_secs(3);
/// Pauses between the copies of a changed interest. The last one is the interval of renewals.
const INTEREST_PAUSES: [Duration; 3] = [Duration::from_millis(20), Duration::from_millis(80), Duration::from_secs(1)];
/// Shortest interval between requests for key frames of one layer.
const KEY_FRAME_INTERVAL: Duration = Duration::from_millis(400);
const FEEDBACK_INTERVAL: Duration = Duration::from_millis(50);
/// Silence after which all addresses are tried again, and the time that each of them gets.
const SEARCH_SILENCE: Duration = Duration::from_secs(1);
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);
/// Round trip assumed until it is measured.
const FIRST_ROUND_TRIP: Duration = Duration::from_millis(100);
/// Packets that subscribers miss whose request is remembered; further ones wait for the next NACK.
const RESENDS_MAX: usize = 1_024;

/// A track that is requested on the backhaul.
#[derive(Debug)]
pub(super) struct Requested {
    /// Index of the track, which may have been removed since.
    pub(super) track: usize,
    pub(super) interest: Interest,
    /// Copies of this version that were sent, and the time of the next one.
    copies: usize,
    due: Instant,
    /// Time until which each bit of the interest stays set.
    held_until: [Option<Instant>; 8],
    /// Layers (bits) whose key frame is not requested yet, and the earliest time of each layer's next request.
    pub(super) key_frames: u8,
    key_frame_due: [Option<Instant>; 8],
    /// Counter of the datagram before which states of the track are outdated.
    pub(super) state_counter: u64,
    pub(super) state_at: Option<Instant>,
}

impl Requested {
    pub(super) fn layers(&self) -> Option<u8> {
        self.interest.demand.map(|(layers, _)| layers)
    }

    /// Returns the layers (bits) whose key frames are to be requested now.
    fn take_key_frames(&mut self, now: Instant) -> u8 {
        let mut layers = 0;
        for (layer, due) in self.key_frame_due.iter_mut().enumerate() {
            if self.key_frames >> layer & 1 == 1 && due.is_none_or(|due| due <= now) {
                *due = Some(now + KEY_FRAME_INTERVAL);
                layers |= 1 << layer;
            }
        }
        self.key_frames &= !layers;
        layers
    }
}

/// The receiving end of a backhaul.
#[derive(Debug)]
pub(super) struct Incoming {
    pub(super) link: Link,
    pub(super) addresses: Vec<SocketAddr>,
    /// Number of addresses tried, and the time of the next one.
    search: (usize, Instant),
    pub(super) requested: BTreeMap<TrackKey, Requested>,
    /// Tracks whose demand may have changed, or that need a key frame.
    pub(super) changed: BTreeSet<TrackKey>,
    /// Tracks by the time at which something has to be sent about them.
    schedule: BTreeSet<(Instant, TrackKey)>,
    last_version: u64,
    /// Packets that subscribers miss, with the time of their request.
    resends: BTreeMap<(TrackKey, u64, u64), Option<Instant>>,
    pub(super) losses: Losses,
    pub(super) loss_rate: LossRate,
    pub(super) reassembly: Reassembly,
    pub(super) parity: ParityDecoder,
    pub(super) datagrams: u64,
    /// The newest heartbeat and its arrival.
    pub(super) heartbeat: Option<(Heartbeat, Instant)>,
    delay_us: Option<i64>,
    feedback_at: Option<Instant>,
    /// A time on the sender's clock in milliseconds, and the same time here.
    pub(super) anchor: Option<(u64, Instant)>,
}

impl Incoming {
    pub(super) fn new(now: Instant, backhaul: BackhaulId, keys: &BackhaulKeys) -> Self {
        Self {
            link: Link::new(now, Direction::ToSender, backhaul, keys),
            addresses: Vec::new(),
            search: (0, now),
            requested: BTreeMap::new(),
            changed: BTreeSet::new(),
            schedule: BTreeSet::new(),
            last_version: 0,
            resends: BTreeMap::new(),
            losses: Losses::default(),
            loss_rate: LossRate::default(),
            reassembly: Reassembly::default(),
            parity: ParityDecoder::default(),
            datagrams: 0,
            heartbeat: None,
            delay_us: None,
            feedback_at: None,
            anchor: None,
        }
    }

    fn is_searching(&self, now: Instant) -> bool {
        self.link.heard_at.is_none_or(|at| at + SEARCH_SILENCE <= now)
    }

    /// Records an authentic datagram. Returns whether it ends a search, whose requests may all have been lost.
    pub(super) fn hear(&mut self, now: Instant, path: Path, length: usize) -> bool {
        let is_found = self.is_searching(now);
        if is_found {
            self.link.use_path(path);
            self.search = (0, now);
            self.feedback_at = None;
            for (key, requested) in &mut self.requested {
                requested.copies = 0;
                requested.due = now;
                self.changed.insert(*key);
            }
        }

        self.link.heard_at = Some(now);
        self.link.bytes += length as u64;
        self.datagrams += 1;
        is_found
    }

    pub(super) fn handle_heartbeat(&mut self, now: Instant, heartbeat: Heartbeat) {
        self.losses.expect(now, heartbeat.next_number);
        let delay_us = (self.link.clock(now).as_micros() as i64).wrapping_sub(heartbeat.at_us.cast_signed());
        self.delay_us = Some(self.delay_us.map_or(delay_us, |known| known.min(delay_us)));
        if self.heartbeat.is_none_or(|(known, _)| known.at_us <= heartbeat.at_us) {
            self.heartbeat = Some((heartbeat, now));
            self.link.round_trip = heartbeat.round_trip_us.map(|us| Duration::from_micros(us.into()));
        }
    }

    pub(super) fn request_resend(&mut self, packet: (TrackKey, u64, u64)) {
        if self.resends.len() < RESENDS_MAX {
            self.resends.entry(packet).or_default();
        }
    }

    /// Returns the tracks about which a request may be due. Each needs a call of [`Self::request_track`].
    pub(super) fn take_due_tracks(&mut self, now: Instant) -> BTreeSet<TrackKey> {
        while let Some((_, key)) = self.schedule.first().copied().filter(|(due, _)| *due <= now) {
            self.schedule.pop_first();
            self.changed.insert(key);
        }
        std::mem::take(&mut self.changed)
    }

    /// Adds the due requests about a track. `demand` has the track's index and the layers that are needed now.
    pub(super) fn request_track(
        &mut self,
        now: Instant,
        key: TrackKey,
        demand: Option<(usize, u8, Kind)>,
        resume: &[(u64, u64)],
        requests: &mut Vec<Request>,
    ) {
        if demand.is_none() && !self.requested.contains_key(&key) {
            return;
        }

        let requested = self.requested.entry(key).or_insert_with(|| Requested {
            track: 0,
            interest: Interest { track: key, version: 0, demand: None, resume: Vec::new() },
            copies: 0,
            due: now,
            held_until: [None; 8],
            key_frames: 0,
            key_frame_due: [None; 8],
            state_counter: 0,
            state_at: None,
        });

        let demand = demand.map(|(track, needed, kind)| {
            requested.track = track;
            let mut layers = 0;
            for (bit, until) in requested.held_until.iter_mut().enumerate() {
                *until =
                    if needed >> bit & 1 == 1 { Some(now + LAYER_HOLD) } else { until.filter(|until| now < *until) };
                layers |= u8::from(until.is_some()) << bit;
            }
            (layers, kind)
        });

        if demand.is_none() {
            requested.held_until = [None; 8];
            requested.key_frames = 0;
        }

        if demand != requested.interest.demand || !resume.is_empty() {
            self.last_version += 1;
            // The sender may not have received the points of the version before.
            let earlier = requested.interest.resume.drain(..).filter(|(of, _)| resume.iter().all(|(id, _)| id != of));
            let resume = resume.iter().copied().chain(earlier).take(PACKETS_PER_MESSAGE).collect();
            requested.interest = Interest { track: key, version: self.last_version, demand, resume };
            requested.copies = 0;
            requested.due = now;
        }

        let key_frames = requested.take_key_frames(now);
        // A key frame that the sender requests before it knows the interest would not cross.
        if requested.due <= now || key_frames != 0 {
            requests.push(Request::Interest(requested.interest.clone()));
        }

        if requested.due <= now {
            requested.due = now + INTEREST_PAUSES[requested.copies.min(INTEREST_PAUSES.len() - 1)];
            requested.copies += 1;
            self.schedule.insert((requested.due, key));
        }

        requests.extend((key_frames != 0).then_some(Request::KeyFrames(key, key_frames)));
        let waiting =
            requested.key_frame_due.iter().enumerate().filter(|(bit, _)| requested.key_frames >> bit & 1 == 1);
        self.schedule.extend(waiting.filter_map(|(_, due)| Some(((*due)?, key))));

        if requested.copies >= INTEREST_PAUSES.len() && demand.is_none() {
            self.requested.remove(&key);
        } else if requested.copies >= INTEREST_PAUSES.len() && self.link.is_up(now) {
            requested.interest.resume.clear();
        }
    }

    /// Sends `requests`, and those for missing packets and feedback that are due.
    pub(super) fn send(&mut self, now: Instant, mut requests: Vec<Request>, arena: &mut SendArena) {
        if self.is_searching(now) && self.search.1 <= now && !self.addresses.is_empty() {
            let remote = self.addresses[self.search.0 % self.addresses.len()];
            let sockets = arena.sockets.towards(remote, None).into_iter();
            self.link.destinations = sockets.map(|socket| Path::Udp { socket, remote }.into()).collect();
            if self.search.0 == 0 {
                // The first address usually works, and the interests then save a round trip.
                requests.extend(self.requested.values().map(|one| Request::Interest(one.interest.clone())));
            }
            self.search = (self.search.0 + 1, now + SEARCH_INTERVAL);
            self.feedback_at = None;
        }

        let round_trip = self.link.round_trip.unwrap_or(FIRST_ROUND_TRIP);
        let missing = self.losses.poll_requests(now, round_trip);
        requests.extend(missing.chunks(PACKETS_PER_MESSAGE).map(|numbers| Request::Repeat(numbers.to_vec())));
        self.resends.retain(|_, at| at.is_none_or(|at| now < at + round_trip + FEEDBACK_INTERVAL));

        for ((key, numbering_id, sequence), at) in self.resends.iter_mut().filter(|(_, at)| at.is_none()) {
            *at = Some(now);
            match requests.last_mut() {
                Some(Request::Resend(of, packets)) if of == key && packets.len() < PACKETS_PER_MESSAGE => {
                    packets.push((*numbering_id, *sequence));
                }
                _ => requests.push(Request::Resend(*key, vec![(*numbering_id, *sequence)])),
            }
        }

        let interval = if self.link.is_active(now) { FEEDBACK_INTERVAL } else { IDLE_INTERVAL };
        if self.feedback_at.is_none_or(|at| at + interval <= now) {
            self.feedback_at = Some(now);
            requests.push(Request::Feedback(self.feedback(now)));
        }
        self.link.send_messages(&requests, arena);
        self.link.measure_rate(now);
    }

    fn feedback(&mut self, now: Instant) -> Feedback {
        let expected = self.link.opener.expected();
        self.loss_rate.update(expected, self.datagrams);
        let echo = |(heartbeat, at): (Heartbeat, Instant)| {
            heartbeat.at_us.saturating_add(now.saturating_duration_since(at).as_micros() as u64)
        };

        Feedback {
            echo_us: self.heartbeat.map(echo),
            delay_us: self.delay_us.take(),
            expected,
            received: self.datagrams,
            bytes: self.link.bytes,
            loss: self.loss_rate.share(),
            repaired: self.losses.repaired,
            unrepaired: self.losses.unrepaired,
        }
    }

    /// Whether the next tick has to come soon.
    pub(super) fn is_busy(&self, now: Instant) -> bool {
        let is_due_soon = self.schedule.first().is_some_and(|(due, _)| *due < now + INTEREST_PAUSES[1]);
        self.link.is_active(now) || !self.losses.is_empty() || is_due_soon
    }
}
