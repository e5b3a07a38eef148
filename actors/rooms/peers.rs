//! The peers of this node's media workers, with their owners and with counters for the choice of a worker.

use crate::participant::message::ParticipantMessage;
use dashmap::DashMap;
use dashmap::mapref::one::Ref;
use ractor::ActorRef;
use starling_media::id::{PeerId, RoomKey};

/// Owner and worker of a peer.
#[derive(Clone, Debug)]
pub struct PeerEntry {
    /// Actor of the participant.
    pub participant: ActorRef<ParticipantMessage>,
    /// Room of the participant.
    pub room: RoomKey,
    /// Sid of the participant.
    pub sid: String,
    /// Media worker that has the peer.
    pub worker: usize,
}

/// All peers of the node.
#[derive(Debug, Default)]
pub struct Peers {
    entries: DashMap<PeerId, PeerEntry>,
    /// Number of peers by worker, of one room and of all (`None`).
    counts: DashMap<(Option<RoomKey>, usize), usize>,
}

impl Peers {
    pub(crate) fn get(&self, peer: &PeerId) -> Option<Ref<'_, PeerId, PeerEntry>> {
        self.entries.get(peer)
    }

    /// Number of peers.
    #[must_use]
    pub fn total(&self) -> usize {
        self.entries.len()
    }

    /// The peers of one room.
    #[must_use]
    pub fn of_room(&self, room: RoomKey) -> Vec<(PeerId, PeerEntry)> {
        self.entries.iter().filter(|entry| entry.room == room).map(|entry| (*entry.key(), entry.clone())).collect()
    }

    /// Number of a room's peers at one worker.
    pub(crate) fn count(&self, room: RoomKey, worker: usize) -> usize {
        self.counts.get(&(Some(room), worker)).map_or(0, |count| *count)
    }

    /// Number of peers at each worker.
    pub(crate) fn by_worker(&self, workers: usize) -> Vec<usize> {
        (0..workers).map(|worker| self.counts.get(&(None, worker)).map_or(0, |count| *count)).collect()
    }

    pub(crate) fn insert(&self, peer: PeerId, entry: PeerEntry) {
        self.change_counts(&entry, 1);
        self.entries.insert(peer, entry).inspect(|before| self.change_counts(before, -1));
    }

    pub(crate) fn remove(&self, peer: PeerId) -> Option<PeerEntry> {
        self.entries.remove(&peer).map(|(_, entry)| entry).inspect(|entry| self.change_counts(entry, -1))
    }

    pub(crate) fn set_worker(&self, peer: PeerId, worker: usize) {
        if let Some(mut entry) = self.entries.get_mut(&peer) {
            self.change_counts(&entry, -1);
            entry.worker = worker;
            self.change_counts(&entry, 1);
        }
    }

    fn change_counts(&self, entry: &PeerEntry, change: isize) {
        for key in [(Some(entry.room), entry.worker), (None, entry.worker)] {
            let mut count = self.counts.entry(key).or_default();
            *count = count.wrapping_add_signed(change);
            drop(count);
            self.counts.remove_if(&key, |_, count| *count == 0);
        }
    }
}
