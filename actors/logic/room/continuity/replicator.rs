//! Replicator of one room, at its host: tracks which node has which version of the room document, and releases outputs once the
//! standby has the version that they depend on. A state machine without I/O; it handles versions, not their content.

pub(crate) mod follower;
#[cfg(test)]
mod tests;

use crate::continuity::document::Change;
use crate::continuity::replicator::follower::{Follower, Progress};
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

/// Nodes that replicate one room: the standby, the previous standby, and the target of a migration. Further migrations are
/// refused.
pub(crate) const FOLLOWERS_MAX: usize = 3;
/// Outputs wait this long for the standby's acknowledgement. Then they are released and counted.
pub const REPLICA_LAG_MAX: Duration = Duration::from_millis(250);
/// Versions that wait for an acknowledgement. Beyond this the oldest is released without one.
pub(crate) const REPLICA_PENDING_MAX: usize = 4_096;
/// Retry interval for a node whose link window is full.
pub(crate) const REPLICA_RETRY: Duration = Duration::from_millis(50);
/// Retry interval for a node without a link, unless the cluster changes earlier.
pub(crate) const REPLICA_AWAY: Duration = Duration::from_millis(500);
/// Retry interval for a node that refused the replica.
pub(crate) const REPLICA_REFUSED_REST: Duration = Duration::from_secs(2);
/// Retry interval for a document that exceeds the message size. Participants may have left by then.
pub(crate) const REPLICA_TOO_LARGE_REST: Duration = Duration::from_secs(10);
/// The target of a migration receives changes for this long at most. Placement cancels the migration earlier.
pub(crate) const REPLICA_TARGET_MAX: Duration = Duration::from_secs(8);
const _: () = assert!(REPLICA_TARGET_MAX.as_millis() > starling_placement::limits::PREPARED_MAX.as_millis());

/// Actions for the room actor. If a message cannot be sent, the actor calls [`Replicator::send_failed`] before the next
/// [`Replicator::poll`].
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ReplicatorEffect {
    /// Send the current document, which has this version.
    Snapshot { to: MemberId, version: u64 },
    /// Send the changes that turn version `after` into `version`.
    Changes { to: MemberId, after: u64, version: u64, changes: Vec<Change> },
    /// Ask a node to drop its replica.
    Drop { to: MemberId },
    /// Outputs up to this version may be released. `unreplicated` of these versions are at no other node, although there is a
    /// standby.
    Released { version: u64, unreplicated: usize },
    /// The target of the migration has the last version.
    TargetCaughtUp { to: MemberId },
}

/// Why a message was not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The link's window is full.
    Congested,
    /// There is no link to the node.
    NoLink,
    /// The message exceeds the size limit.
    TooLarge,
}

/// Replication state of one room.
#[derive(Debug)]
pub(crate) struct Replicator {
    epoch: Epoch,
    /// The room's epoch when replication began. Acknowledgements with an earlier one belong to another document.
    begun: Epoch,
    version: u64,
    released: u64,
    /// Versions without an acknowledgement, and when each was made.
    pending: VecDeque<(u64, Instant)>,
    standby: Option<MemberId>,
    followers: BTreeMap<MemberId, Follower>,
    /// The last version sent to any node that was asked to drop its replica. Its acknowledgement may still arrive.
    let_go: u64,
    /// The target of a migration, and the version that it needs.
    hand: Option<(MemberId, u64)>,
    outs: VecDeque<ReplicatorEffect>,
}

impl Replicator {
    /// A room that starts under `epoch`, at version 1.
    pub(crate) fn new(epoch: Epoch) -> Self {
        Self {
            begun: epoch.clone(),
            epoch,
            version: 1,
            released: 1,
            pending: VecDeque::new(),
            standby: None,
            followers: BTreeMap::new(),
            let_go: 0,
            hand: None,
            outs: VecDeque::new(),
        }
    }

    pub(crate) fn epoch(&self) -> &Epoch {
        &self.epoch
    }

    /// The latest version.
    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    /// The latest version whose outputs may be released.
    pub(crate) fn released(&self) -> u64 {
        self.released
    }

    /// The latest version that would survive this host. Unlike [`Replicator::released`], it does not advance with time. It is the
    /// latest version of all if no node can replicate the room.
    pub(crate) fn replicated(&self) -> u64 {
        let standby = self.standby.as_ref().and_then(|standby| self.followers.get(standby));
        if standby.is_none_or(|standby| standby.is_over_limit) {
            return self.version;
        }
        self.acknowledged_version()
    }

    /// The latest version that the standby or its predecessor has; 0 if none.
    pub(crate) fn acknowledged_version(&self) -> u64 {
        let keepers = self.followers.values().filter(|follower| follower.is_standby || follower.leaves);
        keepers.map(|follower| follower.has).max().unwrap_or(0)
    }

    /// A node cannot store the document, because of its size or the node's limits.
    pub(crate) fn exceeds_limits(&mut self, member: &MemberId) {
        if let Some(follower) = self.followers.get_mut(member) {
            follower.is_over_limit = true;
        }
    }

    /// Whether the standby cannot store the document.
    pub(crate) fn exceeds_standby(&self) -> bool {
        self.followers.values().any(|follower| follower.is_standby && follower.is_over_limit)
    }

    pub(crate) fn standby(&self) -> Option<&MemberId> {
        self.standby.as_ref()
    }

    /// Whether outputs may have to wait for an acknowledgement.
    pub(crate) fn replicates(&self) -> bool {
        self.followers.values().any(|follower| follower.holds())
    }

    /// Whether any node has, or will get, a replica.
    pub(crate) fn has_followers(&self) -> bool {
        !self.followers.is_empty()
    }

    /// The room continues under a greater epoch. Replicas are sent the epoch at once: of two replicas, the one with the greater
    /// epoch counts.
    pub(crate) fn set_epoch(&mut self, epoch: Epoch, now: Instant) {
        if epoch > self.epoch {
            self.epoch = epoch;
            self.mention(|_| true, now);
        }
    }

    /// Handles a change of the cluster. The previous standby keeps its replica until the new one has one.
    pub(crate) fn view_changed(
        &mut self,
        standby: Option<MemberId>,
        is_alive: impl Fn(&MemberId) -> bool,
        now: Instant,
    ) {
        self.followers.retain(|member, _| is_alive(member));
        self.outs.retain(|out| receiver(out).is_none_or(&is_alive));
        if self.standby != standby {
            self.replace_standby(standby, now);
        }
        self.release(now);
    }

    /// Follows the new standby. The previous one keeps its replica for now.
    fn replace_standby(&mut self, standby: Option<MemberId>, now: Instant) {
        let replaced = std::mem::replace(&mut self.standby, standby.clone());
        if let Some(replaced) = replaced.and_then(|replaced| self.followers.get_mut(&replaced)) {
            replaced.is_standby = false;
            replaced.leaves = true;
        }

        // A node with a replica keeps it until the standby has one, even if there is no standby at the moment. Nodes without a
        // replica delay nothing.
        for follower in self.followers.values_mut() {
            follower.leaves &= follower.has > 0;
        }

        if let Some(standby) = standby {
            if !self.followers.contains_key(&standby) {
                self.begin_copy(standby.clone(), now);
            }
            if let Some(follower) = self.followers.get_mut(&standby) {
                follower.is_standby = true;
                follower.leaves = false;
            }
        }

        self.confirm();
        self.drop_useless();
    }

    /// Adds a node. If it had a replica before, an old acknowledgement may still arrive, so the new replica starts at a later
    /// version.
    fn begin_copy(&mut self, member: MemberId, now: Instant) {
        if self.version <= self.let_go {
            self.advance(&[], now);
        }
        self.followers.insert(member, Follower::new(now));
    }

    /// A node needs a snapshot: one that missed changes, or the target of a migration, whose epoch is greater than the room's.
    pub(crate) fn snapshot_requested(&mut self, from: &MemberId, epoch: &Epoch, now: Instant) {
        let is_target = *epoch > self.epoch;
        if let Some(follower) = self.followers.get_mut(from) {
            follower.begins_anew(now);
        } else if is_target && self.followers.len() < FOLLOWERS_MAX {
            self.begin_copy(from.clone(), now);
        } else {
            self.outs.push_back(ReplicatorEffect::Drop { to: from.clone() });
            return;
        }

        if is_target && let Some(follower) = self.followers.get_mut(from) {
            follower.target_until = Some(now + REPLICA_TARGET_MAX);
        }
        self.release(now);
    }

    /// The migration to this node is cancelled. It keeps its replica only if it is the standby.
    pub(crate) fn migration_cancelled(&mut self, from: &MemberId, now: Instant) {
        match self.followers.get_mut(from) {
            Some(follower) => follower.target_until = None,
            None => self.outs.push_back(ReplicatorEffect::Drop { to: from.clone() }),
        }
        self.drop_useless();
        self.release(now);
    }

    /// The document changed.
    pub(crate) fn changed(&mut self, changes: &[Change], now: Instant) {
        if !changes.is_empty() {
            self.advance(changes, now);
            self.release(now);
        }
    }

    /// Makes the next version, and sends its changes to all nodes that receive each change.
    fn advance(&mut self, changes: &[Change], now: Instant) {
        let after = self.version;
        let weight = changes.iter().map(crate::continuity::estimated_size::estimated_change_bytes).sum();
        self.version += 1;
        self.pending.push_back((self.version, now));

        for (member, follower) in &mut self.followers {
            if follower.takes(self.version, changes, weight, now) {
                let to = member.clone();
                let changes = changes.to_vec();
                self.outs.push_back(ReplicatorEffect::Changes { to, after, version: self.version, changes });
            }
        }
    }

    /// Whether this incarnation of the room has had the epoch. Answers reach a room by its name, also those to a former
    /// incarnation on this node.
    pub(crate) fn has_had(&self, epoch: &Epoch) -> bool {
        self.begun <= *epoch && *epoch <= self.epoch
    }

    /// A node has applied all versions up to `version`.
    pub(crate) fn acknowledged(&mut self, from: &MemberId, epoch: &Epoch, version: u64, now: Instant) {
        if !self.has_had(epoch) {
            return;
        }
        let Some(follower) = self.followers.get_mut(from) else { return };

        follower.received(version, now);
        if let Some((after, version, changes)) = follower.take_backlog() {
            self.outs.push_back(ReplicatorEffect::Changes { to: from.clone(), after, version, changes });
        }
        self.confirm();
        self.release(now);
    }

    /// A node refused the replica.
    pub(crate) fn refused(&mut self, from: &MemberId, now: Instant) {
        if let Some(follower) = self.followers.get_mut(from) {
            follower.has = 0;
            follower.target_until = None;
            follower.progress = Progress::Away { again_at: now + REPLICA_REFUSED_REST };
        }
        self.drop_useless();
        self.release(now);
    }

    /// A message could not be sent.
    pub(crate) fn send_failed(&mut self, to: &MemberId, failure: Failure, now: Instant) {
        let Some(follower) = self.followers.get_mut(to) else { return };
        follower.is_over_limit |= failure == Failure::TooLarge;
        follower.progress = match failure {
            Failure::Congested => Progress::Due { at: now + REPLICA_RETRY },
            Failure::NoLink => Progress::Away { again_at: now + REPLICA_AWAY },
            Failure::TooLarge => Progress::Away { again_at: now + REPLICA_TOO_LARGE_REST },
        };
        self.outs.retain(|out| !matches!(out, ReplicatorEffect::Changes { to: receiver, .. } if receiver == to));
        self.release(now);
    }

    /// The room is frozen to migrate to `to`. [`ReplicatorEffect::TargetCaughtUp`] follows once that node has the latest
    /// version. Returns `false` if the node has no replica.
    pub(crate) fn begin_migration(&mut self, to: &MemberId) -> bool {
        let follows = self.followers.get(to).is_some_and(Follower::holds);
        self.hand = follows.then(|| (to.clone(), self.version));
        self.give();
        follows
    }

    /// The migration is cancelled or committed.
    pub(crate) fn end_migration(&mut self) {
        self.hand = None;
    }

    /// The room has ended: all replicas are dropped.
    pub(crate) fn end(&mut self) {
        self.outs.clear();
        let followers = std::mem::take(&mut self.followers);
        self.outs.extend(followers.into_keys().map(|to| ReplicatorEffect::Drop { to }));
        self.release_all();
    }

    /// When to call [`Replicator::tick`].
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let lag = self.pending.front().map(|(_, since)| *since + REPLICA_LAG_MAX);
        self.followers.values().map(Follower::next_deadline).chain(lag).min()
    }

    /// Handles deadlines.
    pub(crate) fn tick(&mut self, now: Instant) {
        for (member, follower) in &mut self.followers {
            if let Some(version) = follower.tick(now) {
                let to = member.clone();
                self.outs.push_back(ReplicatorEffect::Changes { to, after: version, version, changes: Vec::new() });
            }
        }
        self.drop_useless();
        self.mention(|follower| follower.is_quiet(now), now);
        self.release(now);
    }

    /// Sends an empty change to the nodes that `is_due` selects. It keeps their replicas from expiring, and contains the epoch.
    fn mention(&mut self, is_due: impl Fn(&Follower) -> bool, now: Instant) {
        let version = self.version;
        for (member, follower) in &mut self.followers {
            if is_due(follower) && follower.takes(version, &[], 0, now) {
                let to = member.clone();
                self.outs.push_back(ReplicatorEffect::Changes { to, after: version, version, changes: Vec::new() });
            }
        }
    }

    /// Returns the next effect.
    pub(crate) fn poll(&mut self, now: Instant) -> Option<ReplicatorEffect> {
        if let Some(out) = self.outs.pop_front() {
            return Some(out);
        }
        let version = self.version;
        let (member, follower) = self.followers.iter_mut().find(|(_, follower)| follower.is_due(now))?;
        follower.sends_snapshot(version, now);
        Some(ReplicatorEffect::Snapshot { to: member.clone(), version })
    }

    /// Drops the previous standby's replica once the standby has one.
    fn confirm(&mut self) {
        if self.followers.values().any(|follower| follower.is_standby && follower.has > 0) {
            for follower in self.followers.values_mut() {
                follower.leaves = false;
            }
            self.drop_useless();
        }
        self.give();
    }

    /// Drops replicas that neither the standby, its predecessor nor a migration needs.
    fn drop_useless(&mut self) {
        for (to, follower) in self.followers.extract_if(.., |_, follower| follower.is_useless()) {
            self.let_go = self.let_go.max(follower.was_sent);
            self.outs.retain(|out| receiver(out) != Some(&to));
            self.outs.push_back(ReplicatorEffect::Drop { to });
        }
    }

    /// Reports the target of a migration once it has the last version.
    fn give(&mut self) {
        let Some((to, version)) = &self.hand else { return };
        if self.followers.get(to).is_some_and(|follower| follower.has >= *version)
            && let Some((to, _)) = self.hand.take()
        {
            self.outs.push_back(ReplicatorEffect::TargetCaughtUp { to });
        }
    }

    /// Releases outputs up to the version that the standby or its predecessor has, those that have waited too long, and all if
    /// no node replicates the room.
    fn release(&mut self, now: Instant) {
        let had = self.acknowledged_version();
        let nobody = !self.followers.values().any(|it| (it.is_standby || it.leaves) && it.holds());
        let mut version = self.released;
        let mut unreplicated = 0;
        while let Some((pending, since)) = self.pending.front() {
            let is_there = *pending <= had;
            let is_late = now >= *since + REPLICA_LAG_MAX || self.pending.len() > REPLICA_PENDING_MAX;
            if !is_there && !is_late && !nobody {
                break;
            }
            version = *pending;
            unreplicated += usize::from(!is_there && self.standby.is_some());
            self.pending.pop_front();
        }

        if version > self.released {
            self.released = version;
            self.outs.push_back(ReplicatorEffect::Released { version, unreplicated });
        }
    }

    /// Releases all outputs, because the room has ended.
    fn release_all(&mut self) {
        self.pending.clear();
        if self.version > self.released {
            self.released = self.version;
            self.outs.push_back(ReplicatorEffect::Released { version: self.version, unreplicated: 0 });
        }
    }
}

fn receiver(out: &ReplicatorEffect) -> Option<&MemberId> {
    match out {
        ReplicatorEffect::Snapshot { to, .. }
        | ReplicatorEffect::Changes { to, .. }
        | ReplicatorEffect::Drop { to }
        | ReplicatorEffect::TargetCaughtUp { to } => Some(to),
        ReplicatorEffect::Released { .. } => None,
    }
}
