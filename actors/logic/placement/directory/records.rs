//! Records of the directory role: rooms with their hosts, and what is in progress for them.

use crate::epoch::{Epoch, RoomHints};
use crate::limits::{MOVE_BACKOFF, RESCUE_EXTENSION, SILENT_STANDBY_EXTENSION};
use crate::membership::Membership;
use crate::message::Locate;
use crate::move_cause::MoveCause;
use crate::obstacle::Obstacle;
use starling_cluster_types::member::MemberId;
use std::collections::BTreeMap;
use std::time::Instant;

/// Requests by sender and number, so that a repeated request is answered once.
pub(crate) type Waiters = BTreeMap<(MemberId, u64), Locate>;

#[derive(Debug)]
pub(crate) struct Entry {
    pub host: MemberId,
    pub epoch: Epoch,
    pub participants: u32,
    /// The node with the room's replica.
    pub standby: Option<MemberId>,
    pub registered_at: Instant,
    /// Start of a small subroom's rest before it may move to another part of its room: its placement, its last move, its last failed move or
    /// the last time that its host pinned it.
    pub since: Instant,
    /// The time of this node's last decision between two hosts, or of its last commit of a migration.
    pub decided_at: Option<Instant>,
    /// The host before the last migration, or before the last loss of a host. Its registrations are outdated, however
    /// many participants it counts.
    pub previous_host: Option<MemberId>,
    /// The earliest time of the next migration after a failed one.
    pub next_move_at: Option<Instant>,
    /// Failed migrations since the room came to this host.
    pub failed_moves: u32,
    pub drain_target: DrainTarget,
}

/// The target that a room's host has selected for its drain.
#[derive(Debug)]
pub(crate) enum DrainTarget {
    /// The host has sent none, so the directory node selects it.
    Unknown,
    Node(MemberId),
    /// The room fits on no other node.
    Nowhere,
}

impl Entry {
    /// Postpones the next migration after a failed one, longer each time.
    pub(crate) fn back_off(&mut self, now: Instant) {
        self.failed_moves = self.failed_moves.saturating_add(1);
        self.next_move_at = Some(now + MOVE_BACKOFF.pause(self.failed_moves));
    }
}

#[derive(Debug)]
pub(crate) struct Assignment {
    pub host: MemberId,
    pub epoch: Epoch,
    /// Set if the room's host died: the node with a replica.
    pub replica_at: Option<MemberId>,
    /// The unresponsive host that loses the room, even if it returns during the assignment.
    pub replaces: Option<MemberId>,
    pub began: Instant,
    pub hints: RoomHints,
    /// Participants that the host is charged for.
    pub participants: u32,
    /// Hosts that did not take the room, with their reasons.
    pub tried: BTreeMap<MemberId, Obstacle>,
    pub epoch_retries: usize,
    pub ends_at: Instant,
    /// When the host is asked again, if it has more time than `ends_at`.
    pub repeat_at: Instant,
    pub waiters: Waiters,
}

impl Assignment {
    /// The number of tried hosts that have not answered.
    pub(crate) fn silent_hosts(&self) -> usize {
        self.tried.values().filter(|why| **why == Obstacle::Silent).count()
    }

    /// Whether hosts were tried, and none of them has answered.
    pub(crate) fn is_unanswered(&self) -> bool {
        !self.tried.is_empty() && self.silent_hosts() == self.tried.len()
    }

    /// Whether the host has taken too long, so that the next one is tried.
    pub(crate) fn is_overdue(&self, cluster: &Membership, now: Instant) -> bool {
        now >= match &self.replica_at {
            Some(_) if cluster.is_reachable(&self.host) => self.ends_at + RESCUE_EXTENSION,
            Some(standby) if *standby == self.host => self.ends_at + SILENT_STANDBY_EXTENSION,
            _ => self.ends_at,
        }
    }
}

#[derive(Debug)]
pub(crate) struct PendingProbe {
    pub nonce: u64,
    pub ends_at: Instant,
    pub waiters: Waiters,
}

/// A migration in progress.
#[derive(Debug)]
pub(crate) struct Migration {
    pub from: MemberId,
    pub to: MemberId,
    pub epoch: Epoch,
    pub stage: Stage,
    pub epoch_retries: usize,
    /// Participants that the target is charged for.
    pub participants: u32,
    pub ends_at: Instant,
    pub began: Instant,
    /// Start of the freeze.
    pub frozen_at: Instant,
    /// The node and request number of the operator who requested the move.
    pub asker: Option<(MemberId, u64)>,
    pub cause: MoveCause,
}

/// The progress of a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The target creates its replica.
    Preparing,
    /// The room is frozen, and the source sends the last changes.
    Freezing,
}

/// A replicated room whose host is lost.
#[derive(Debug)]
pub(crate) struct Orphan {
    pub replica_node: MemberId,
    /// The epoch that the replica belongs to.
    pub epoch: Epoch,
    /// The lost host.
    pub host: MemberId,
    /// The report expires then; the node with the replica repeats it earlier.
    pub until: Instant,
    /// The next try after no node could take the room.
    pub retry_at: Instant,
}
