//! Replicas of other nodes' rooms: stores, updates, returns and drops them. A state machine without I/O.

#[cfg(test)]
mod tests;

use crate::calls::survey::HeldRoom;
use crate::continuity::document::{Change, Document};
use crate::continuity::estimated_size::estimated_change_bytes;
use crate::continuity::late_replicas::LATE_REPLICA_SEARCH;
use crate::continuity::replicator::follower::REPLICA_KEEPALIVE;
use crate::continuity::wire::Message;
use serde_json::{Value, json};
use starling_cluster_types::View;
use starling_cluster_types::member::{LinkState, MemberId};
use starling_placement::Epoch;
use starling_protocol::RoomName;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Replicas that one node stores, twice as many as rooms on a node. Further ones are refused.
pub(crate) const REPLICAS_MAX: usize = 2 * starling_placement::limits::ROOMS_MAX;
/// Estimated bytes of all replicas. Further ones are refused.
pub(crate) const REPLICAS_BYTES_MAX: usize = 512 * 1024 * 1024;
/// Estimated bytes of one replica. A larger one is dropped. It is twice the largest message, because a document takes more space
/// in memory than in a snapshot.
pub(crate) const REPLICA_BYTES_MAX: usize = 2 * starling_cluster_types::BODY_BYTES_MAX;
/// A replica is kept for this long after its host is gone. By then no client is expected to return.
pub(crate) const ORPHANED_REPLICA_KEPT: Duration = Duration::from_secs(120);
/// After this time the replica of a lost host yields to a host with an earlier epoch: placement has placed the room by then, or
/// never will.
pub(crate) const ORPHANED_REPLICA_YIELDS: Duration = Duration::from_secs(10);
/// A replica is dropped if its host sends no change for this long. Hosts send at least an empty one each `REPLICA_KEEPALIVE`, and
/// some of these may be lost.
pub(crate) const QUIET_REPLICA_KEPT: Duration = Duration::from_secs(100);
/// The last document of a room that left this node is kept for this long. By then the new host has a replica elsewhere, or is
/// known to be lost.
pub(crate) const DEPARTED_DOCUMENT_KEPT: Duration = Duration::from_secs(10);
/// Interval between searches for expired replicas.
pub(crate) const REPLICA_SWEEP_INTERVAL: Duration = Duration::from_secs(1);
/// Sweeps in which a host is asked whether it still wants a replica, after its message that drops the replica may have been lost.
const QUESTIONS: u8 = 3;
/// Timeout for the replica of a migration. Shorter than that of the directory node, so that this node refuses in time.
pub(crate) const MIGRATION_REPLICA_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Replicas that this node awaits for migrations. Further migrations are refused.
pub(crate) const MIGRATION_REPLICAS_MAX: usize = 256;
const _: () = assert!(MIGRATION_REPLICA_TIMEOUT.as_millis() < starling_placement::limits::PREPARE_TIMEOUT.as_millis());
const _: () = assert!(QUIET_REPLICA_KEPT.as_millis() > 3 * REPLICA_KEEPALIVE.as_millis());

/// Actions for the replica store.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum ReplicaEffect {
    /// Send a message to a host.
    Send { to: MemberId, message: Message },
    /// The host of a replica is gone. Reported once for each replica.
    Orphaned { room: RoomName, epoch: Epoch, host: MemberId },
    /// The replica for a migration is complete and receives changes.
    Prepared { room: RoomName, epoch: Epoch },
    /// The replica for a migration did not arrive.
    PrepareFailed { room: RoomName, epoch: Epoch },
}

/// Why a replica is not stored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplicaRefusal {
    /// The limit for the number of replicas is reached.
    #[error("the limit of {REPLICAS_MAX} replicas is reached")]
    TooMany,
    /// The limit for all replicas' size is reached.
    #[error("replicas would exceed the limit of {REPLICAS_BYTES_MAX} bytes")]
    TooMuch,
    /// The replica exceeds the size limit.
    #[error("replica of {bytes} bytes exceeds the limit of {REPLICA_BYTES_MAX}")]
    TooLarge {
        /// Estimated size.
        bytes: usize,
    },
    /// This node knows a later placement of the room.
    #[error("the room has the later epoch {known}")]
    Older {
        /// Epoch of the later placement.
        known: Epoch,
    },
}

/// Changes that lead a document from version `after` to `version`.
struct Delta {
    after: u64,
    version: u64,
    changes: Vec<Change>,
}

/// The last document of a room that has left this node.
#[derive(Clone, Debug, PartialEq)]
pub struct DepartedRoom {
    /// The room's name.
    pub room: RoomName,
    /// The new host.
    pub winner: MemberId,
    /// The room's epoch there.
    pub epoch: Epoch,
    /// The document.
    pub document: Document,
    /// `winner` continues from this document. Otherwise it won a conflict, and has a document of its own.
    pub is_migrated: bool,
}

/// The loss of the host whose replica this node has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostLoss {
    /// The lost host.
    pub host: MemberId,
    /// When this node detected the loss.
    pub detected_at: Instant,
}

#[derive(Debug)]
struct Copy {
    host: MemberId,
    epoch: Epoch,
    document: Document,
    bytes: usize,
    heard_at: Instant,
    orphaned_at: Option<Instant>,
    /// A snapshot was requested, because changes are missing.
    is_wanting: bool,
    /// The room left this node with this document. It receives no changes.
    is_left: bool,
    /// Whether the link to the host is up.
    is_linked: bool,
    /// Questions that are left; see [`QUESTIONS`].
    questions: u8,
}

/// A replica that a migration needs.
#[derive(Debug)]
struct Wanted {
    epoch: Epoch,
    from: MemberId,
    until: Instant,
    /// The replica has arrived.
    is_there: bool,
    /// The host has dropped the replica, so that only the migration keeps it.
    is_dropped: bool,
}

/// All replicas of this node.
#[derive(Debug, Default)]
pub struct Replicas {
    replicas: BTreeMap<RoomName, Copy>,
    /// Replicas that the replica of another host has replaced, until the given time. The new host may have started from an earlier one,
    /// and asks for later ones only after it has sent its snapshot.
    superseded: BTreeMap<RoomName, (Copy, Instant)>,
    wanted: BTreeMap<RoomName, Wanted>,
    bytes: usize,
    /// When to search for expired replicas.
    sweep_at: Option<Instant>,
    effects: Vec<ReplicaEffect>,
}

impl Replicas {
    /// Returns the effects of the last calls.
    pub fn take_effects(&mut self) -> Vec<ReplicaEffect> {
        std::mem::take(&mut self.effects)
    }

    /// Number and estimated bytes of the replicas.
    pub fn size(&self) -> (usize, usize) {
        (self.replicas.len(), self.bytes)
    }

    /// The replica of one room or of all, except those whose host was lost so long ago that placement will not use them.
    pub fn held(&self, name: Option<&RoomName>, now: Instant) -> Vec<HeldRoom> {
        let usable = self.replicas.iter().filter(|(room, copy)| {
            name.is_none_or(|name| name == *room)
                && copy.orphaned_at.is_none_or(|at| now < at + ORPHANED_REPLICA_YIELDS)
        });
        usable
            .map(|(room, copy)| HeldRoom {
                name: room.clone(),
                replica_of: Some(copy.host.clone()),
                is_starting: false,
            })
            .collect()
    }

    /// The replicas for operators, without their content.
    pub fn describe(&self, now: Instant) -> Value {
        let replicas = self.replicas.iter().map(|(room, copy)| {
            let told = json!({
                "host": copy.host,
                "epoch": copy.epoch.to_string(),
                "version": copy.document.version,
                "sessions": copy.document.sessions.len(),
                "bytes": copy.bytes,
                "heard_s_ago": now.saturating_duration_since(copy.heard_at).as_secs(),
                "host_is_gone": copy.orphaned_at.is_some(),
            });
            (room.to_string(), told)
        });
        let replicas: serde_json::Map<_, _> = replicas.collect();

        json!({ "copies": replicas, "wanted": self.wanted.keys().collect::<Vec<_>>(), "bytes": self.bytes })
    }

    /// Handles a message of a room's host.
    ///
    /// # Errors
    /// [`ReplicaRefusal`], which is also sent to the host.
    pub fn receive(&mut self, from: &MemberId, message: Message, now: Instant) -> Result<(), ReplicaRefusal> {
        let (room, epoch, result) = match message {
            Message::Snapshot { room, epoch, version, document } => {
                let result = self.snapshot(from, &room, &epoch, version, *document, now);
                (room, epoch, result)
            }
            Message::Changes { room, epoch, after, version, changes } => {
                let result = self.changes(from, &room, &epoch, Delta { after, version, changes }, now);
                (room, epoch, result)
            }
            Message::Drop { room, epoch } => {
                self.drop_copy(from, &room, &epoch);
                return Ok(());
            }
            // Messages for hosts.
            Message::Ack { .. }
            | Message::NeedSnapshot { .. }
            | Message::KeepOnlyAsStandby { .. }
            | Message::Refused { .. }
            | Message::LateData { .. } => return Ok(()),
        };

        if let Err(refusal) = &result {
            let known = match refusal {
                ReplicaRefusal::Older { known } => Some(known.clone()),
                _ => None,
            };
            self.send(from, Message::Refused { room, epoch, known });
        }

        result
    }

    fn snapshot(
        &mut self,
        from: &MemberId,
        room: &RoomName,
        epoch: &Epoch,
        version: u64,
        document: Document,
        now: Instant,
    ) -> Result<(), ReplicaRefusal> {
        // After a partition a room may have two hosts. If a migration takes one of them here, this replica may become the only
        // one of that host, so the other host must not replace it.
        if let Some(wanted) = self.wanted.get(room).filter(|wanted| wanted.is_there && wanted.from != *from) {
            return Err(ReplicaRefusal::Older { known: wanted.epoch.clone() });
        }

        let old = self.replicas.get(room);
        let is_later = |copy: &&Copy| copy.epoch > *epoch && !copy.yields(now);
        let is_other = |copy: &&Copy| copy.epoch == *epoch && copy.host != *from;
        if let Some(copy) = old.filter(|copy| is_later(copy) || is_other(copy)) {
            let known = copy.epoch.clone();
            if copy.host != *from {
                // The other host may have dropped this replica without this node noticing. Asking it removes a replica that
                // would block the room from moving here.
                let host = copy.host.clone();
                let room = room.to_owned();
                self.send(&host, Message::KeepOnlyAsStandby { room, epoch: known.clone() });
            }
            return Err(ReplicaRefusal::Older { known });
        }

        let bytes = document.estimated_bytes();
        let freed = old.map_or(0, |copy| copy.bytes);
        let refusal = if bytes > REPLICA_BYTES_MAX {
            Some(ReplicaRefusal::TooLarge { bytes })
        } else if old.is_none() && self.replicas.len() >= REPLICAS_MAX {
            Some(ReplicaRefusal::TooMany)
        } else {
            (self.bytes - freed + bytes > REPLICAS_BYTES_MAX).then_some(ReplicaRefusal::TooMuch)
        };

        if let Some(refusal) = refusal {
            // The host's previous replica receives no further changes.
            if old.is_some_and(|copy| copy.host == *from) {
                self.forget(room);
            }
            return Err(refusal);
        }

        let host = from.clone();
        let epoch = epoch.clone();
        self.bytes = self.bytes - freed + bytes;

        let copy = Copy {
            host,
            epoch: epoch.clone(),
            document: Document { version, ..document },
            bytes,
            heard_at: now,
            orphaned_at: None,
            is_wanting: false,
            is_left: false,
            is_linked: true,
            questions: 0,
        };

        if let Some(old) = self.replicas.insert(room.to_owned(), copy).filter(|old| old.host != *from) {
            self.supersede(room, old, now);
        }

        self.sweep_at.get_or_insert(now + REPLICA_SWEEP_INTERVAL);
        self.send(from, Message::Ack { room: room.to_owned(), epoch, version });
        if let Some(wanted) = self.wanted.get_mut(room).filter(|wanted| wanted.from == *from) {
            wanted.is_dropped = false;
            if !std::mem::replace(&mut wanted.is_there, true) {
                let epoch = wanted.epoch.clone();
                self.effects.push(ReplicaEffect::Prepared { room: room.to_owned(), epoch });
            }
        }

        Ok(())
    }

    fn changes(
        &mut self,
        from: &MemberId,
        room: &RoomName,
        epoch: &Epoch,
        delta: Delta,
        now: Instant,
    ) -> Result<(), ReplicaRefusal> {
        let Delta { after, version, changes } = delta;
        let want = Message::NeedSnapshot { room: room.to_owned(), epoch: epoch.clone() };
        let Some(copy) = self.replicas.get_mut(room) else {
            self.send(from, want);
            return Ok(());
        };
        if copy.epoch > *epoch || (copy.host != *from && copy.epoch == *epoch) {
            return Err(ReplicaRefusal::Older { known: copy.epoch.clone() });
        }

        if copy.host != *from || copy.document.version != after || version < after {
            // Requested once: changes that are already on their way are ignored. An empty one shows that the host still waits.
            if copy.host != *from || !std::mem::replace(&mut copy.is_wanting, true) || version == after {
                self.send(from, want);
            }
            return Ok(());
        }

        let grown: usize = changes.iter().map(estimated_change_bytes).sum();
        changes.into_iter().for_each(|change| copy.document.apply(change));
        copy.document.version = version;
        copy.heard_at = now;
        copy.orphaned_at = None;
        copy.epoch = epoch.clone();

        let mut bytes = copy.bytes + grown;
        // Counts replaced values as well. The exact size is computed only near the limit.
        if bytes > REPLICA_BYTES_MAX || self.bytes + grown > REPLICAS_BYTES_MAX {
            bytes = copy.document.estimated_bytes();
        }

        self.bytes = self.bytes - copy.bytes + bytes;
        copy.bytes = bytes;
        let refusal = if bytes > REPLICA_BYTES_MAX {
            Some(ReplicaRefusal::TooLarge { bytes })
        } else {
            (self.bytes > REPLICAS_BYTES_MAX).then_some(ReplicaRefusal::TooMuch)
        };
        if let Some(refusal) = refusal {
            self.forget(room);
            return Err(refusal);
        }

        self.send(from, Message::Ack { room: room.to_owned(), epoch: epoch.clone(), version });
        Ok(())
    }

    fn drop_copy(&mut self, from: &MemberId, room: &RoomName, epoch: &Epoch) {
        // Only a node without the room answers with the migration's epoch.
        if self.wanted.get(room).is_some_and(|wanted| !wanted.is_there && wanted.from == *from) {
            self.end_migration(room, epoch, true);
        }

        if !self.replicas.get(room).is_some_and(|copy| copy.host == *from && copy.epoch <= *epoch) {
            return;
        }

        // The source may drop the replica before placement starts the room here.
        match self.wanted.get_mut(room).filter(|wanted| wanted.is_there && wanted.from == *from) {
            Some(wanted) => wanted.is_dropped = true,
            None => self.forget(room),
        }
    }

    /// Requests a replica of the room at `from` for a migration. [`ReplicaEffect::Prepared`] or
    /// [`ReplicaEffect::PrepareFailed`] follows.
    pub fn prepare_migration(&mut self, room: &RoomName, epoch: &Epoch, from: &MemberId, now: Instant) {
        if self.wanted.len() >= MIGRATION_REPLICAS_MAX && !self.wanted.contains_key(room) {
            self.effects.push(ReplicaEffect::PrepareFailed { room: room.to_owned(), epoch: epoch.clone() });
            return;
        }
        let until = now + MIGRATION_REPLICA_TIMEOUT;
        let wanted = Wanted { epoch: epoch.clone(), from: from.clone(), until, is_there: false, is_dropped: false };
        self.wanted.insert(room.to_owned(), wanted);
        self.send(from, Message::NeedSnapshot { room: room.to_owned(), epoch: epoch.clone() });
    }

    /// Whether this node has the replica for a migration, so that the room may start here at any moment.
    #[must_use]
    pub fn is_prepared(&self, room: &RoomName) -> bool {
        self.wanted.get(room).is_some_and(|wanted| wanted.is_there)
    }

    /// Keeps the last document of a room that has left. If its new host is lost before another node has a replica, the room
    /// continues from this one.
    pub fn keep_departed(&mut self, departed: DepartedRoom, now: Instant) {
        let DepartedRoom { room, winner, epoch, document, is_migrated } = departed;
        // The loser of a conflict may be the winner's standby, and has then acknowledged changes that only that replica contains.
        let is_standby = |copy: &Copy| !is_migrated && copy.host == winner && !copy.is_left;
        if self.replicas.get(&room).is_some_and(|copy| copy.epoch >= epoch || is_standby(copy)) {
            return;
        }

        self.forget(&room);
        let bytes = document.estimated_bytes();
        if bytes > REPLICA_BYTES_MAX || self.bytes + bytes > REPLICAS_BYTES_MAX || self.replicas.len() >= REPLICAS_MAX {
            return;
        }

        self.bytes += bytes;
        let copy = Copy {
            host: winner,
            epoch,
            document,
            bytes,
            heard_at: now,
            orphaned_at: None,
            is_wanting: false,
            is_left: true,
            is_linked: true,
            questions: 0,
        };
        self.replicas.insert(room, copy);
        self.sweep_at.get_or_insert(now + REPLICA_SWEEP_INTERVAL);
    }

    /// The migration is over, or the host could not be asked (`failed`).
    pub fn end_migration(&mut self, room: &RoomName, epoch: &Epoch, failed: bool) {
        if self.wanted.get(room).is_none_or(|wanted| wanted.epoch != *epoch) {
            return;
        }
        let Some(Wanted { from, is_there, is_dropped, .. }) = self.wanted.remove(room) else { return };

        if is_dropped {
            self.forget(room);
        }

        let room = room.to_owned();
        let epoch = epoch.clone();
        if failed && !is_there {
            self.effects.push(ReplicaEffect::PrepareFailed { room, epoch });
        } else {
            self.send(&from, Message::KeepOnlyAsStandby { room, epoch });
        }
    }

    /// The former host of a room that is about to start from its replica. If another node has detected the loss first, it counts
    /// from `now`.
    #[must_use]
    pub fn loss(&self, room: &RoomName, now: Instant) -> Option<HostLoss> {
        let copy = self.replicas.get(room)?;
        Some(HostLoss { host: copy.host.clone(), detected_at: copy.orphaned_at.unwrap_or(now) })
    }

    /// Removes and returns the replica of a room that starts here, with its epoch. The document of a departed room counts only
    /// if its new host was lost; otherwise the room has ended, and this is a new room of the same name. `is_rescued` is not
    /// enough to decide that: placement does not know of the loss if the directory node was lost as well.
    pub fn take(&mut self, room: &RoomName, is_rescued: bool) -> Option<(Epoch, Document)> {
        self.wanted.remove(room);
        let copy = self.replicas.remove(room)?;
        self.bytes -= copy.bytes;
        let is_lost = is_rescued || copy.orphaned_at.is_some();
        (!copy.is_left || is_lost).then_some((copy.epoch, copy.document))
    }

    /// Returns a clone of the latest replica that `host`, which started the room under `started`, may lack. The original stays until it
    /// expires. Another host's replica counts whatever its epoch: a new directory node may not have known it, and this node may not know
    /// yet that its host is lost. The document of a departed room counts so only once its new host is lost.
    pub fn fetch_before(&self, room: &RoomName, started: &Epoch, host: &MemberId) -> Option<(Epoch, Document)> {
        let superseded = self.superseded.get(room).map(|(copy, _)| copy);
        let copies = self.replicas.get(room).into_iter().chain(superseded);
        let is_former = |copy: &&Copy| {
            copy.epoch < *started || (copy.host != *host && (!copy.is_left || copy.orphaned_at.is_some()))
        };
        let latest = copies.filter(is_former).max_by(|one, other| one.age().cmp(&other.age()))?;
        Some((latest.epoch.clone(), latest.document.clone()))
    }

    /// Returns a clone of a replica for a room that starts elsewhere. The original stays until it expires.
    pub fn fetch(&self, room: &RoomName) -> Option<(Epoch, Document)> {
        self.replicas.get(room).map(|copy| (copy.epoch.clone(), copy.document.clone()))
    }

    /// Handles a change of the cluster: hosts of replicas may be gone.
    pub fn view_changed(&mut self, view: &View, now: Instant) {
        for (room, copy) in &mut self.replicas {
            let alive = view.alive(&copy.host).is_some_and(|host| host.link != LinkState::Unresponsive);
            copy.is_linked = view.alive(&copy.host).is_some_and(|host| host.link == LinkState::Up);
            if !copy.is_linked {
                copy.questions = QUESTIONS;
            }

            if alive {
                copy.orphaned_at = None;
            } else if copy.orphaned_at.is_none() {
                copy.orphaned_at = Some(now);
                // The standby reports the loss. The document of a departed room is older than its replica.
                if !copy.is_left {
                    let room = room.clone();
                    let epoch = copy.epoch.clone();
                    let host = copy.host.clone();
                    self.effects.push(ReplicaEffect::Orphaned { room, epoch, host });
                }
            }
        }
    }

    /// Takes the place of [`Self::view_changed`] while this node is on the smaller side of a partition. The replicas stay as they are: the
    /// hosts probably run, and a room that started here without a client would announce the end of their meeting.
    pub fn wait_for_hosts(&mut self, now: Instant) {
        for copy in self.replicas.values_mut().filter(|copy| !copy.is_left) {
            copy.heard_at = now;
            copy.is_linked = false;
            copy.questions = QUESTIONS;
        }
    }

    /// When to call [`Replicas::tick`].
    pub fn next_deadline(&self) -> Option<Instant> {
        let wanted = self.wanted.values().filter(|wanted| !wanted.is_there).map(|wanted| wanted.until);
        wanted.chain(self.sweep_at).min()
    }

    /// Drops expired replicas, and fails migrations whose replica did not arrive.
    pub fn tick(&mut self, now: Instant) {
        if let Some(at) = self.sweep_at.filter(|at| *at <= now) {
            self.ask_hosts(now > at + REPLICA_SWEEP_INTERVAL);
            let ended = self.replicas.iter().filter(|(_, copy)| copy.ends_at() <= now);
            let ended: Vec<RoomName> = ended.map(|(room, _)| room.clone()).collect();
            ended.iter().for_each(|room| self.forget(room));
            for (_, (copy, _)) in self.superseded.extract_if(.., |_, (_, until)| *until <= now) {
                self.bytes -= copy.bytes;
            }
            let is_empty = self.replicas.is_empty() && self.superseded.is_empty();
            self.sweep_at = (!is_empty).then_some(now + REPLICA_SWEEP_INTERVAL);
        }

        let late = self.wanted.iter().filter(|(_, wanted)| !wanted.is_there && wanted.until <= now);
        let late: Vec<_> = late.map(|(room, wanted)| (room.clone(), wanted.epoch.clone())).collect();
        late.iter().for_each(|(room, epoch)| self.end_migration(room, epoch, true));
    }

    /// A host answers with [`Message::Drop`] if the room has ended or has another standby. Such a replica would otherwise bring the room
    /// back when its host dies.
    fn ask_hosts(&mut self, was_paused: bool) {
        for (room, copy) in
            self.replicas.iter_mut().filter(|(room, it)| !it.is_left && !self.wanted.contains_key(*room))
        {
            if was_paused {
                copy.questions = QUESTIONS;
            }
            if copy.is_linked && copy.questions > 0 {
                copy.questions -= 1;
                let message = Message::KeepOnlyAsStandby { room: room.clone(), epoch: copy.epoch.clone() };
                self.effects.push(ReplicaEffect::Send { to: copy.host.clone(), message });
            }
        }
    }

    /// Keeps a replaced replica for its room's new host, if there is space. Of several, the latest stays.
    fn supersede(&mut self, room: &RoomName, old: Copy, now: Instant) {
        let is_later = |(other, _): &(Copy, Instant)| other.age() >= old.age();
        if self.bytes + old.bytes > REPLICAS_BYTES_MAX || self.superseded.get(room).is_some_and(is_later) {
            return;
        }
        self.bytes += old.bytes;
        if let Some((other, _)) = self.superseded.insert(room.to_owned(), (old, now + LATE_REPLICA_SEARCH)) {
            self.bytes -= other.bytes;
        }
    }

    fn forget(&mut self, room: &RoomName) {
        if let Some(copy) = self.replicas.remove(room) {
            self.bytes -= copy.bytes;
        }
    }

    fn send(&mut self, to: &MemberId, message: Message) {
        self.effects.push(ReplicaEffect::Send { to: to.clone(), message });
    }
}

impl Copy {
    fn age(&self) -> (&Epoch, u64) {
        (&self.epoch, self.document.version)
    }

    /// Whether placement will not use this replica any more. It must not keep a room with an earlier epoch from being
    /// replicated here.
    fn yields(&self, now: Instant) -> bool {
        self.is_left || self.orphaned_at.is_some_and(|at| at + ORPHANED_REPLICA_YIELDS <= now)
    }

    fn ends_at(&self) -> Instant {
        if self.is_left {
            return self.heard_at + DEPARTED_DOCUMENT_KEPT;
        }
        self.orphaned_at.map_or(self.heard_at + QUIET_REPLICA_KEPT, |at| at + ORPHANED_REPLICA_KEPT)
    }
}
