//! Faults at selected phases of a migration: the directory node, source or target crashes, pauses or loses a link.
//!
//! After a cancelled migration the room has to be at its source, served and thawed, and the epoch must never be used.

use crate::event::{Event, FaultKind, MigrationFault, Phase, Victim};
use crate::violation::BrokenInvariant;
use crate::world::World;
use rand::RngExt;
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;

/// Number of phases.
pub(crate) const PHASES: usize = 7;
/// Time within which the source serves the room after a cancelled migration, milliseconds: it thaws the room after 400
/// without a message, and the report of the failure may take 200.
const SERVES_AGAIN_MS: u64 = 700;

impl World {
    /// Adds a random fault that waits for a migration after this time.
    pub(crate) fn plan_migration_fault(&mut self, after: u64) {
        let phase = match self.random.random_range(0..PHASES) {
            0 => Phase::Requested,
            1 => Phase::Replicating,
            2 => Phase::Replicated,
            3 => Phase::Freezing,
            4 => Phase::Synced,
            5 => Phase::Committed,
            _ => Phase::Serving,
        };

        let victim = match self.random.random_range(0..3) {
            0 => Victim::DirectoryNode,
            1 => Victim::Source,
            _ => Victim::Target,
        };

        let kind = match self.random.random_range(0..5) {
            0 | 1 => FaultKind::Crash,
            2 => FaultKind::Pause,
            _ => FaultKind::LinkLoss,
        };
        self.migration_faults.push(MigrationFault { after, phase, victim, kind });
    }

    /// Records the source and the target of a migration.
    pub(crate) fn record_migration(&mut self, room: &RoomName, epoch: &Epoch, source: &MemberId, target: &MemberId) {
        let key = (room.to_owned(), epoch.clone());
        self.migration_nodes.insert(key, (source.clone(), target.clone()));
        self.last_migrations.insert((epoch.decider.clone(), room.to_owned()), epoch.clone());
    }

    /// A migration reaches a phase: triggers a fault that waits for it.
    pub(crate) fn reach_phase(&mut self, phase: Phase, room: &RoomName, epoch: &Epoch) {
        let now = self.now;
        let Some(found) = self.migration_faults.iter().position(|fault| fault.phase == phase && fault.after <= now)
        else {
            return;
        };
        let Some((source, target)) = self.migration_nodes.get(&(room.to_owned(), epoch.clone())).cloned() else {
            return;
        };

        let MigrationFault { victim, kind, .. } = self.migration_faults.swap_remove(found);
        let directory_node = epoch.decider.clone();
        let (hit, other) = match victim {
            Victim::DirectoryNode => (directory_node, source),
            Victim::Source => (source, target),
            Victim::Target => (target, directory_node),
        };

        // Either at once, or while the next message is in transit.
        let at = if self.random.random_bool(0.5) { now } else { now + self.random.random_range(1..30) };
        self.report.migration_fault_hits[phase as usize] += 1;
        self.schedule(at, Event::MigrationFault { hit, other, kind });
    }

    pub(crate) fn apply_migration_fault(&mut self, hit: &MemberId, other: &MemberId, kind: FaultKind) {
        let Some(node) = self.node_of(hit) else { return };
        if self.healed {
            return;
        }

        self.narrate(format_args!("node {node}: {kind:?} during a migration"));
        match kind {
            FaultKind::Crash => self.crash(node),
            FaultKind::Pause => self.pause(node),
            FaultKind::LinkLoss => {
                if let Some(peer) = self.node_of(other).filter(|peer| *peer != node) {
                    self.break_link_to(node, peer);
                }
            }
        }
    }

    /// The node on which this process runs, if it has not ended.
    pub(crate) fn node_of(&self, member: &MemberId) -> Option<usize> {
        self.nodes.iter().position(|node| node.up && node.is(member))
    }

    /// The directory node cancelled a migration: its epoch must never be used, and the source continues to serve the
    /// room.
    pub(crate) fn move_aborted(&mut self, directory_node: usize, room: &RoomName, from: &MemberId) {
        let key = (self.nodes[directory_node].member(), room.to_owned());
        if let Some(epoch) = self.last_migrations.get(&key) {
            self.cancelled_epochs.insert((room.to_owned(), epoch.clone()));
        }

        let Some(source) = self.node_of(from).filter(|source| self.hosts(*source, room)) else { return };
        let ends = self.nodes[source].ends.get(room).copied().unwrap_or_default();
        let boot = self.nodes[source].boot;
        let since = self.now;
        let room = room.to_owned();
        self.schedule(self.now + SERVES_AGAIN_MS, Event::JudgeAborted { source, boot, room, ends, since });
    }

    /// Checks that the room is served and thawed at its source, unless it ended or moved by a decision meanwhile.
    pub(crate) fn judge_aborted(&mut self, source: usize, boot: u64, room: RoomName, ends: u64, since: u64) {
        let node = &self.nodes[source];
        if !node.up || node.boot != boot || node.ends.get(&room).copied().unwrap_or_default() != ends {
            return;
        }
        if self.is_held(source) || node.resumed_at + SERVES_AGAIN_MS > self.now {
            self.schedule(self.now + SERVES_AGAIN_MS, Event::JudgeAborted { source, boot, room, ends, since });
            return;
        }

        let frozen = node.frozen.get(&room).is_some_and(|frozen| *frozen <= since);
        self.report.aborted_judged += 1;
        if frozen || !self.hosts(source, &room) {
            let why = format!(
                "{room} is not served at {} after a cancelled migration; frozen: {frozen}",
                self.nodes[source].member()
            );
            self.report_violation(BrokenInvariant::Move(why));
        }
    }

    pub(crate) fn judge_cancelled_epoch(&mut self, node: usize, room: &RoomName, epoch: &Epoch) {
        if self.cancelled_epochs.contains(&(room.to_owned(), epoch.clone())) {
            let why = format!(
                "{} serves {room} under {epoch}, the epoch of a cancelled migration",
                self.nodes[node].member()
            );
            self.report_violation(BrokenInvariant::Move(why));
        }
    }

    fn hosts(&self, node: usize, room: &RoomName) -> bool {
        let core = self.nodes[node].core.as_ref();
        core.is_some_and(|core| core.snapshot().rooms.iter().any(|hosted| hosted.room == *room))
    }
}
