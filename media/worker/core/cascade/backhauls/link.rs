//! State of either end of a backhaul: keys, a path, and the time at which the other end was last heard.

use crate::backhaul::cipher::{Address, Direction, OVERHEAD, Opener, Sealer};
use crate::backhaul::{BackhaulId, BackhaulKeys, message};
use crate::id::Path;
use crate::worker::arena::{Destination, SendArena};
use std::time::{Duration, Instant};

/// Silence after which a backhaul is down: eight heartbeats of an idle one.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// Interval of heartbeats and feedback without media.
pub(super) const IDLE_INTERVAL: Duration = Duration::from_millis(250);
/// Time after the last packet from which a backhaul is idle.
const ACTIVE_TIME: Duration = Duration::from_millis(200);
/// Interval over which the bit rate is measured.
const RATE_INTERVAL: Duration = Duration::from_secs(1);

/// One end of a backhaul.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) to: Address,
    sealer: Sealer,
    pub(super) opener: Opener,
    pub(super) opened_at: Instant,
    pub(super) heard_at: Option<Instant>,
    /// The path on which the other end was heard.
    pub(super) path: Option<Path>,
    /// That path, or those that are being tried.
    pub(super) destinations: Vec<Destination>,
    pub(super) round_trip: Option<Duration>,
    pub(super) packet_at: Option<Instant>,
    /// Media packets and bytes of all datagrams, in the direction of the media.
    pub(super) packets: u64,
    pub(super) bytes: u64,
    pub(super) bps: u64,
    measured: (Instant, u64),
}

impl Link {
    /// Creates the end that sends in this direction.
    pub(super) fn new(now: Instant, direction: Direction, backhaul: BackhaulId, keys: &BackhaulKeys) -> Self {
        let (own, other) = match direction {
            Direction::ToReceiver => (&keys.to_receiver, &keys.to_sender),
            Direction::ToSender => (&keys.to_sender, &keys.to_receiver),
        };
        Self {
            to: Address { direction, worker: 0, backhaul },
            sealer: Sealer::new(own),
            opener: Opener::new(other),
            opened_at: now,
            heard_at: None,
            path: None,
            destinations: Vec::new(),
            round_trip: None,
            packet_at: None,
            packets: 0,
            bytes: 0,
            bps: 0,
            measured: (now, 0),
        }
    }

    pub(super) fn is_up(&self, now: Instant) -> bool {
        self.heard_at.is_some_and(|at| now < at + SILENCE_MAX)
    }

    pub(super) fn is_active(&self, now: Instant) -> bool {
        self.packet_at.is_some_and(|at| now < at + ACTIVE_TIME)
    }

    pub(super) fn clock(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.opened_at)
    }

    /// Returns the counter of the next datagram.
    pub(super) fn counter(&self) -> u64 {
        self.sealer.counter()
    }

    pub(super) fn use_path(&mut self, path: Path) {
        self.path = Some(path);
        self.destinations = vec![path.into()];
    }

    /// Encrypts one datagram into the arena. Returns its length.
    pub(super) fn send(&mut self, content: &[&[u8]], arena: &mut SendArena) -> u64 {
        let length = OVERHEAD + content.iter().map(|part| part.len()).sum::<usize>();
        for destination in &self.destinations {
            if self.sealer.seal(self.to, content, arena.reserve(length)) {
                arena.queue(destination, length);
            }
        }
        (length * self.destinations.len()) as u64
    }

    /// Sends messages in as few datagrams as possible. Returns their length.
    pub(super) fn send_messages(&mut self, messages: &[impl serde::Serialize], arena: &mut SendArena) -> u64 {
        message::encode(messages).iter().map(|content| self.send(&[content], arena)).sum()
    }

    pub(super) fn measure_rate(&mut self, now: Instant) {
        let length = now.saturating_duration_since(self.measured.0);
        if length >= RATE_INTERVAL {
            self.bps = ((self.bytes - self.measured.1) as f64 * 8.0 / length.as_secs_f64()) as u64;
            self.measured = (now, self.bytes);
        }
    }
}
