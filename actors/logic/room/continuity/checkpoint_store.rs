//! Session checkpoints that this node stores as the standby of other nodes' rooms. They stay in memory, because they contain
//! keys, and are deleted soon after their host is gone. A state machine without I/O.

use crate::continuity::fencing::FencingTerm;
use crate::continuity::witness::VERDICT_KEPT;
use starling_actor_types::blob::Blob;
use starling_cluster_types::View;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Bytes of all stored checkpoints. Further ones are refused, and their clients would resume after a host failure.
pub(crate) const CHECKPOINTS_BYTES_MAX: usize = 512 << 20;
/// Checkpoints are deleted this long after their host is gone: by then its clients have resumed.
pub(crate) const ORPHANED_CHECKPOINTS_KEPT: Duration = Duration::from_secs(10);
/// Checkpoints of a silent host stay this long after their room has started here. A client whose WebSocket ended at that host
/// resumes only after its ping has timed out.
pub const SILENT_HOST_CHECKPOINTS_KEPT: Duration = Duration::from_secs(30);
/// Time for which checkpoints of a discarded term are refused. A link that delivers nothing closes much earlier, so none can
/// arrive later.
pub(crate) const DISCARDED_TERMS_KEPT: Duration = Duration::from_secs(60);

/// Why a checkpoint is not stored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointRefusal {
    /// The fencing term has ended, or a later one is known.
    #[error("fencing term {0} has ended")]
    Over(u64),
    /// The limit for all checkpoints is reached.
    #[error("session checkpoints would exceed the limit of {CHECKPOINTS_BYTES_MAX} bytes")]
    TooMuch,
}

/// The checkpoints of one room.
#[derive(Debug)]
struct Held<T> {
    host: MemberId,
    term: FencingTerm,
    sessions: BTreeMap<String, Kept<T>>,
    /// Serials of deleted checkpoints, each with its arrival, by sid. An earlier checkpoint must not take their place.
    deleted: BTreeMap<String, (u64, Instant)>,
    /// When expired entries of `deleted` were last removed.
    pruned_at: Instant,
    orphaned_at: Option<Instant>,
    /// When the room started here without claiming the checkpoints.
    passed_over_at: Option<Instant>,
}

impl<T> Held<T> {
    fn latest_serial(&self, sid: &str) -> Option<u64> {
        self.sessions.get(sid).map(|kept| kept.serial).or_else(|| Some(self.deleted.get(sid)?.0))
    }

    /// Removes the serials of deleted checkpoints whose predecessors cannot arrive any more.
    fn prune(&mut self, now: Instant) {
        let is_recent = |at: Instant| now.saturating_duration_since(at) < DISCARDED_TERMS_KEPT;
        if !is_recent(self.pruned_at) {
            self.deleted.retain(|_, (_, at)| is_recent(*at));
            self.pruned_at = now;
        }
    }
}

#[derive(Debug)]
struct Kept<T> {
    checkpoint: T,
    serial: u64,
    bytes: usize,
    at: Instant,
}

/// The checkpoints of a room that now runs here. They may be used once the witness has agreed.
#[derive(Debug)]
pub struct Claimed<T = Blob> {
    /// The node that hosted the room.
    pub host: MemberId,
    /// Term in which it stored the checkpoints.
    pub term: FencingTerm,
    /// Each checkpoint with its age.
    pub sessions: Vec<(T, Duration)>,
}

/// A session's checkpoint as it arrives from the host.
#[derive(Debug)]
pub struct NewCheckpoint<T = Blob> {
    /// Sid of the participant.
    pub sid: String,
    /// Order among the session's checkpoints.
    pub serial: u64,
    /// State of the session.
    pub checkpoint: T,
    /// Approximate size, which counts against the store's limit.
    pub bytes: usize,
}

/// All checkpoints that this node stores, by room.
#[derive(Debug)]
pub struct CheckpointStore<T = Blob> {
    rooms: BTreeMap<RoomName, Held<T>>,
    /// Terms whose checkpoints were deleted. Later arrivals are refused.
    discarded: BTreeMap<(MemberId, u64), Instant>,
    /// Terms whose checkpoints this node has claimed.
    claimed: BTreeMap<(MemberId, u64), Instant>,
    bytes: usize,
}

impl<T> Default for CheckpointStore<T> {
    fn default() -> Self {
        Self { rooms: BTreeMap::new(), discarded: BTreeMap::new(), claimed: BTreeMap::new(), bytes: 0 }
    }
}

impl<T> CheckpointStore<T> {
    /// Stores a session's checkpoint in place of its previous one. One with a lower `serial` than that is ignored:
    /// it was overtaken on a new link, and the host may have used its indices.
    ///
    /// # Errors
    /// [`CheckpointRefusal`]. The other sessions' checkpoints stay. After [`CheckpointRefusal::TooMuch`] this session has none.
    pub fn keep(
        &mut self,
        host: &MemberId,
        term: FencingTerm,
        room: &RoomName,
        new: NewCheckpoint<T>,
        now: Instant,
    ) -> Result<(), CheckpointRefusal> {
        let NewCheckpoint { sid, serial, checkpoint, bytes } = new;
        let name = (host.clone(), term.number);
        if self.discarded.contains_key(&name) || self.claimed.contains_key(&name) {
            return Err(CheckpointRefusal::Over(term.number));
        }

        match self.rooms.get(room) {
            Some(held) if held.host == *host && held.term.number > term.number => {
                return Err(CheckpointRefusal::Over(term.number));
            }
            Some(held) if held.host == *host && held.term == term => {}
            // With a later term or another host, earlier checkpoints can never be claimed.
            _ => self.forget_room(room),
        }

        let held = self.rooms.entry(room.to_owned()).or_insert_with(|| {
            let host = host.clone();
            let sessions = BTreeMap::new();
            Held {
                host,
                term,
                sessions,
                deleted: BTreeMap::new(),
                pruned_at: now,
                orphaned_at: None,
                passed_over_at: None,
            }
        });
        held.prune(now);

        if held.latest_serial(&sid).is_some_and(|latest| serial < latest) {
            return Ok(());
        }

        let is_too_much = self.bytes + bytes > CHECKPOINTS_BYTES_MAX;
        self.bytes -= held.sessions.remove(&sid).map_or(0, |before| before.bytes);
        if is_too_much {
            held.deleted.insert(sid, (serial, now));
            return Err(CheckpointRefusal::TooMuch);
        }

        held.sessions.insert(sid, Kept { checkpoint, serial, bytes, at: now });
        self.bytes += bytes;
        Ok(())
    }

    /// The session has ended.
    pub fn forget(&mut self, host: &MemberId, room: &RoomName, term: u64, sid: &str) {
        let held = self.rooms.get_mut(room).filter(|held| held.host == *host && held.term.number == term);
        if let Some(held) = held
            && let Some((sid, kept)) = held.sessions.remove_entry(sid)
        {
            held.deleted.insert(sid, (kept.serial, kept.at));
            self.bytes -= kept.bytes;
        }
    }

    /// Deletes the checkpoints of a term, so that the host may use all indices. Returns `false` if they are claimed already.
    pub fn discard_term(&mut self, host: &MemberId, room: &RoomName, term: u64, now: Instant) -> bool {
        let name = (host.clone(), term);
        if self.claimed.contains_key(&name) {
            return false;
        }

        self.discarded.retain(|_, at| now.saturating_duration_since(*at) < DISCARDED_TERMS_KEPT);
        self.discarded.insert(name, now);
        if self.rooms.get(room).is_some_and(|held| held.host == *host && held.term.number <= term) {
            self.forget_room(room);
        }
        true
    }

    /// Takes the checkpoints of a room that now runs here. From here on this node no longer discards their term.
    ///
    /// `None` unless the host `has_ended`. Then the checkpoints stay until a [`CheckpointStore::sweep`] after
    /// [`SILENT_HOST_CHECKPOINTS_KEPT`], and the host may still replace or discard them.
    pub fn claim(
        &mut self,
        room: &RoomName,
        has_ended: impl Fn(&MemberId) -> bool,
        now: Instant,
    ) -> Option<Claimed<T>> {
        let held = self.rooms.get_mut(room)?;
        if !has_ended(&held.host) {
            held.passed_over_at = Some(now);
            return None;
        }

        let held = self.rooms.remove(room)?;
        self.bytes -= held.sessions.values().map(|kept| kept.bytes).sum::<usize>();
        self.claimed.retain(|_, at| now.saturating_duration_since(*at) < VERDICT_KEPT);
        self.claimed.insert((held.host.clone(), held.term.number), now);

        let sessions = held.sessions.into_values();
        let sessions = sessions.map(|kept| (kept.checkpoint, now.saturating_duration_since(kept.at))).collect();
        Some(Claimed { host: held.host, term: held.term, sessions })
    }

    /// Handles a change of the cluster. Returns after which time to call [`CheckpointStore::sweep`].
    pub fn view_changed(&mut self, view: &View, now: Instant) -> Option<Duration> {
        for held in self.rooms.values_mut() {
            let is_alive = view.alive(&held.host).is_some();
            held.orphaned_at = if is_alive { None } else { held.orphaned_at.or(Some(now)) };
        }
        self.rooms.values().any(|held| held.orphaned_at.is_some()).then_some(ORPHANED_CHECKPOINTS_KEPT)
    }

    /// Deletes checkpoints of hosts that have been gone for `ORPHANED_CHECKPOINTS_KEPT`, and those that stayed unclaimed.
    pub fn sweep(&mut self, now: Instant) {
        let is_old = |held: &Held<T>| match held.passed_over_at {
            Some(at) => now.saturating_duration_since(at) >= SILENT_HOST_CHECKPOINTS_KEPT,
            None => held.orphaned_at.is_some_and(|at| now.saturating_duration_since(at) >= ORPHANED_CHECKPOINTS_KEPT),
        };
        let old: Vec<RoomName> =
            self.rooms.iter().filter(|(_, held)| is_old(held)).map(|(room, _)| room.clone()).collect();
        old.iter().for_each(|room| self.forget_room(room));
    }

    /// Sids of the room's sessions of which `host` has stored checkpoints.
    pub fn sids(&self, room: &RoomName, host: &MemberId) -> Vec<String> {
        let held = self.rooms.get(room).filter(|held| held.host == *host);
        held.into_iter().flat_map(|held| held.sessions.keys().cloned()).collect()
    }

    /// Number of sessions with a checkpoint.
    pub fn sessions(&self) -> usize {
        self.rooms.values().map(|held| held.sessions.len()).sum()
    }

    fn forget_room(&mut self, room: &RoomName) {
        if let Some(held) = self.rooms.remove(room) {
            self.bytes -= held.sessions.values().map(|kept| kept.bytes).sum::<usize>();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: &str) -> MemberId {
        crate::tests::node_metadata(node).member
    }

    fn term(number: u64) -> FencingTerm {
        FencingTerm { number, standby: member("ND_s"), witness: member("ND_w") }
    }

    fn keep(
        store: &mut CheckpointStore<u32>,
        number: u64,
        sid: &str,
        checkpoint: u32,
        now: Instant,
    ) -> Result<(), CheckpointRefusal> {
        let new = NewCheckpoint { sid: sid.into(), serial: checkpoint.into(), checkpoint, bytes: 10 };
        store.keep(&member("ND_h"), term(number), &"room".into(), new, now)
    }

    #[test]
    fn the_latest_checkpoint_of_each_session_is_claimed_once() {
        let mut store = CheckpointStore::default();
        let now = crate::tests::now();
        for (sid, checkpoint) in [("a", 1), ("b", 2), ("a", 3), ("c", 4)] {
            keep(&mut store, 1, sid, checkpoint, now).unwrap();
        }

        store.forget(&member("ND_h"), &"room".into(), 1, "c");
        assert_eq!((store.sessions(), store.bytes), (2, 20));
        let claimed = store.claim(&"room".into(), |_| true, now + Duration::from_secs(3)).unwrap();
        assert_eq!(claimed.sessions, [(3, Duration::from_secs(3)), (2, Duration::from_secs(3))]);
        assert!(store.claim(&"room".into(), |_| true, now).is_none());
        assert!(!store.discard_term(&member("ND_h"), &"room".into(), 1, now), "claimed checkpoints are not discarded");
        assert_eq!(keep(&mut store, 1, "a", 5, now), Err(CheckpointRefusal::Over(1)));
        assert_eq!((store.sessions(), store.bytes), (0, 0));
    }

    #[test]
    fn an_overtaken_checkpoint_is_ignored_even_after_its_session() {
        let mut store = CheckpointStore::default();
        let now = crate::tests::now();
        keep(&mut store, 1, "a", 2, now).unwrap();
        keep(&mut store, 1, "b", 2, now).unwrap();
        store.forget(&member("ND_h"), &"room".into(), 1, "b");
        keep(&mut store, 1, "a", 1, now).unwrap();
        keep(&mut store, 1, "b", 1, now).unwrap();

        let later = now + DISCARDED_TERMS_KEPT;
        keep(&mut store, 1, "a", 1, later).unwrap();
        assert!(store.rooms["room"].deleted.is_empty());
        assert_eq!(store.claim(&"room".into(), |_| true, now).unwrap().sessions, [(2, Duration::ZERO)]);
    }

    #[test]
    fn checkpoints_of_a_silent_host_can_be_claimed_later() {
        let now = crate::tests::now();
        let passed_over = || {
            let mut store = CheckpointStore::default();
            keep(&mut store, 1, "a", 1, now).unwrap();
            assert!(store.claim(&"room".into(), |_| false, now).is_none());
            store
        };

        let mut store = passed_over();
        keep(&mut store, 1, "a", 2, now).unwrap();
        store.sweep(now + ORPHANED_CHECKPOINTS_KEPT);

        let claimed = store.claim(&"room".into(), |_| true, now).unwrap();
        assert_eq!(claimed.sessions, [(2, Duration::ZERO)], "the host has used the indices of the first checkpoint");
        let mut store = passed_over();
        assert!(store.discard_term(&member("ND_h"), &"room".into(), 1, now));
        assert!(store.claim(&"room".into(), |_| true, now).is_none(), "the host uses all indices");

        let mut store = passed_over();
        store.sweep(now + SILENT_HOST_CHECKPOINTS_KEPT);
        assert_eq!((store.sessions(), store.bytes), (0, 0));
    }

    #[test]
    fn checkpoints_of_discarded_or_earlier_terms_are_refused() {
        let mut store = CheckpointStore::default();
        let now = crate::tests::now();
        keep(&mut store, 1, "a", 1, now).unwrap();
        assert!(store.discard_term(&member("ND_h"), &"room".into(), 1, now));
        assert_eq!(keep(&mut store, 1, "a", 1, now), Err(CheckpointRefusal::Over(1)));
        keep(&mut store, 3, "a", 3, now).unwrap();
        assert_eq!(keep(&mut store, 2, "b", 2, now), Err(CheckpointRefusal::Over(2)));
        assert_eq!(store.claim(&"room".into(), |_| true, now).unwrap().sessions, [(3, Duration::ZERO)]);
    }

    #[test]
    fn a_checkpoint_beyond_the_limit_removes_the_previous_one() {
        let mut store = CheckpointStore::default();
        let now = crate::tests::now();
        keep(&mut store, 1, "a", 1, now).unwrap();
        keep(&mut store, 1, "b", 2, now).unwrap();

        let large = store.keep(
            &member("ND_h"),
            term(1),
            &"room".into(),
            NewCheckpoint { sid: "b".into(), serial: 4, checkpoint: 4, bytes: CHECKPOINTS_BYTES_MAX },
            now,
        );
        assert_eq!(large, Err(CheckpointRefusal::TooMuch));

        keep(&mut store, 1, "b", 3, now).unwrap();
        assert_eq!(store.claim(&"room".into(), |_| true, now).unwrap().sessions, [(1, Duration::ZERO)]);
    }
}
