//! State that this worker keeps about the other workers: what they need, and what waits to be sent to them.

use super::backhauls::table::Backhauls;
use super::packet_ring::{RingReader, RingWriter};
use crate::backhaul::BackhaulId;
use crate::codec::Kind;
use crate::command::SpeakerLevel;
use crate::id::{RoomKey, TrackKey};
use std::collections::{BTreeMap, BTreeSet};

/// State that this worker keeps for one other worker.
#[derive(Debug)]
pub(super) struct OtherWorker {
    pub(super) out: RingWriter,
    pub(super) inbound: RingReader,
    /// Whether the ring has packets for which the other worker was not woken yet.
    pub(super) has_new_packets: bool,
    /// Layers (bits) of each track that the other worker needs, wherever the publisher is.
    pub(super) their_interests: BTreeMap<TrackKey, (u8, Kind)>,
    /// Layers (bits) of each track that we last requested from the other worker.
    pub(super) our_interests: BTreeMap<TrackKey, u8>,
    /// Messages to send. The content is taken from the current state when they are sent.
    pub(super) reset: bool,
    pub(super) interests: BTreeSet<TrackKey>,
    /// The interests that are sent with resume points, even if their layers are unchanged.
    pub(super) resumed: BTreeSet<TrackKey>,
    pub(super) new_origins: BTreeSet<TrackKey>,
    pub(super) key_frames: BTreeMap<TrackKey, u8>,
    pub(super) track_updates: BTreeSet<TrackKey>,
    pub(super) resend_requests: BTreeSet<(TrackKey, u64, u64)>,
    pub(super) levels: BTreeMap<RoomKey, Vec<SpeakerLevel>>,
}

impl OtherWorker {
    pub(super) fn new(out: RingWriter, inbound: RingReader) -> Self {
        Self {
            out,
            inbound,
            has_new_packets: false,
            their_interests: BTreeMap::new(),
            our_interests: BTreeMap::new(),
            reset: false,
            interests: BTreeSet::new(),
            resumed: BTreeSet::new(),
            new_origins: BTreeSet::new(),
            key_frames: BTreeMap::new(),
            track_updates: BTreeSet::new(),
            resend_requests: BTreeSet::new(),
            levels: BTreeMap::new(),
        }
    }

    pub(super) fn repeat_interest(&mut self, key: TrackKey) {
        self.interests.insert(key);
        self.resumed.insert(key);
    }

    pub(super) fn has_worker_messages(&self) -> bool {
        self.reset
            || !self.interests.is_empty()
            || !self.new_origins.is_empty()
            || !self.key_frames.is_empty()
            || !self.track_updates.is_empty()
            || !self.resend_requests.is_empty()
            || !self.levels.is_empty()
    }
}

/// Counts of packets between workers.
#[derive(Clone, Copy, Debug, Default)]
pub(in super::super) struct CascadeCounters {
    /// Packets written to rings.
    pub(in super::super) sent: u64,
    /// Packets dropped because a ring was full.
    pub(in super::super) overflowed: u64,
    /// Packets read from rings for which there is no subscriber any more.
    pub(in super::super) stale: u64,
}

/// This worker's state about the other workers.
#[derive(Debug, Default)]
pub(in super::super) struct Cascade {
    /// By worker index, `None` for this worker. Empty if there is only one worker.
    pub(super) other_workers: Vec<Option<OtherWorker>>,
    /// Home workers of rooms, if it is another worker.
    pub(super) home_workers: BTreeMap<RoomKey, usize>,
    pub(super) worker: usize,
    /// The last id assigned to a numbering. Every worker of every node starts at a random number, so that ids do not
    /// collide.
    pub(super) last_numbering_id: u64,
    /// Buffer for the packet just read.
    pub(super) bytes: Vec<u8>,
    pub(in super::super) counters: CascadeCounters,
    pub(in super::super) backhauls: Backhauls,
}

impl Cascade {
    /// Returns a new id for the numbering of a source. No worker uses it again.
    pub(in super::super) fn next_numbering_id(&mut self) -> u64 {
        // 0 stands for an imported state without ids.
        self.last_numbering_id = self.last_numbering_id.checked_add(1).unwrap_or(1);
        self.last_numbering_id
    }

    /// Returns the backhaul on which this worker receives a track.
    pub(in super::super) fn backhaul_of(&self, key: TrackKey) -> Option<BackhaulId> {
        self.backhauls.backhaul_of(key, self.worker)
    }

    pub(super) fn other_worker(&mut self, worker: usize) -> Option<&mut OtherWorker> {
        self.other_workers.get_mut(worker)?.as_mut()
    }

    pub(super) fn others(&mut self) -> impl Iterator<Item = (usize, &mut OtherWorker)> {
        self.other_workers.iter_mut().enumerate().filter_map(|(worker, other)| Some((worker, other.as_mut()?)))
    }

    /// Returns the home worker of a room, if it is another one.
    pub(in super::super) fn home_worker_of(&self, room: RoomKey) -> Option<usize> {
        if self.other_workers.is_empty() { None } else { self.home_workers.get(&room).copied() }
    }

    pub(in super::super) fn set_home(&mut self, room: RoomKey, worker: usize) {
        if worker == self.worker || self.other_worker(worker).is_none() {
            self.home_workers.remove(&room);
        } else {
            self.home_workers.insert(room, worker);
        }
    }

    /// Sends the active speakers of this worker to the room's home worker.
    pub(in super::super) fn send_speaker_levels(&mut self, home: usize, room: RoomKey, levels: Vec<SpeakerLevel>) {
        if let Some(other) = self.other_worker(home) {
            other.levels.insert(room, levels);
        }
    }

    /// Removes a room without peers here. If one of them was speaking, the home worker is informed.
    pub(in super::super) fn remove_room(&mut self, room: RoomKey, spoke: bool) {
        let home = self.home_workers.remove(&room);
        if spoke && let Some(home) = home.and_then(|home| self.other_worker(home)) {
            home.levels.insert(room, Vec::new());
        }
    }

    /// Keeps the rings after a panic, drops the rest of the state, and informs the other workers.
    pub(in super::super) fn reset_after_panic(self) -> Self {
        let renew = |other_worker: Option<OtherWorker>| {
            other_worker
                .map(|OtherWorker { out, inbound, .. }| OtherWorker { reset: true, ..OtherWorker::new(out, inbound) })
        };
        Self {
            other_workers: self.other_workers.into_iter().map(renew).collect(),
            home_workers: BTreeMap::new(),
            bytes: Vec::new(),
            backhauls: self.backhauls.reset_after_panic(),
            ..self
        }
    }
}
