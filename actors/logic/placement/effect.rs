//! Effects: actions that the placement core requests from its caller.

use crate::balance::BalanceReport;
use crate::epoch::{Epoch, Located};
use crate::message::Message;
use crate::move_cause::MoveCause;
use crate::snapshot::DrainMove;
use serde::{Deserialize, Serialize};
use starling_cluster_types::Urgency;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::time::Duration;

/// An action for the caller. The caller performs effects in the order in which the core returns them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a message to another node. A failure to send needs no reaction: the core retries.
    Send {
        /// The receiver.
        to: MemberId,
        /// The message.
        message: Message,
        /// Whether a congested link may drop the message.
        urgency: Urgency,
    },
    /// The answer to [`crate::Input::Locate`].
    Located {
        /// The number from the input.
        request: u64,
        /// The host of the room, or the reason why there is none.
        result: Result<Located, LocateError>,
    },
    /// Start the room's actor, or keep the running one and put it under this epoch. Answer with
    /// [`crate::Input::RoomStarted`] or [`crate::Input::RoomRefused`].
    StartRoom {
        /// The room's name.
        room: RoomName,
        /// The room's epoch.
        epoch: Epoch,
        /// Set if the room's host died: the node with a replica, from which the room starts. A later local replica is
        /// preferred.
        replica_at: Option<MemberId>,
    },
    /// Put the running room under this greater epoch.
    AdoptEpoch {
        /// The room's name.
        room: RoomName,
        /// The room's epoch.
        epoch: Epoch,
    },
    /// Stop serving the room: the winner serves it under `epoch`. Send the room's clients there.
    Retire {
        /// The room's name.
        room: RoomName,
        /// The node that serves the room.
        winner: MemberId,
        /// The room's epoch at the winner.
        epoch: Epoch,
    },
    /// The answer to [`crate::Input::Attach`].
    Attached {
        /// The number from the input.
        request: u64,
        /// The room's epoch at this node, or a refusal.
        result: Result<Epoch, AttachRefusal>,
    },
    /// Create a replica of a room that runs at `from`, and keep it up to date. The replica serves no clients. Answer
    /// with [`crate::Input::Prepared`] or [`crate::Input::PrepareRefused`].
    PrepareRoom {
        /// The room's name.
        room: RoomName,
        /// The room's epoch at this node if the migration is committed.
        epoch: Epoch,
        /// The current host.
        from: MemberId,
    },
    /// Drop the replica of a migration that was not committed.
    DropPrepared {
        /// The room's name.
        room: RoomName,
        /// The epoch of the migration.
        epoch: Epoch,
    },
    /// Serve the room from its replica. Answer as to [`Effect::StartRoom`].
    ServeRoom {
        /// The room's name.
        room: RoomName,
        /// The room's epoch.
        epoch: Epoch,
    },
    /// Stop all changes in the running room and send the remaining ones to the replica at `to`, within
    /// [`crate::limits::FREEZE_TIMEOUT`]. Answer with [`crate::Input::Synced`] once they are delivered, or with
    /// [`crate::Input::FreezeFailed`]. The freeze ends with [`Effect::ThawRoom`], [`Effect::Retire`] or the end of the
    /// room.
    FreezeRoom {
        /// The room's name.
        room: RoomName,
        /// The node with the replica.
        to: MemberId,
        /// The room's epoch at `to` if the migration is committed.
        epoch: Epoch,
    },
    /// Let the frozen room continue at this node.
    ThawRoom {
        /// The room's name.
        room: RoomName,
        /// The epoch of the migration that froze the room.
        epoch: Epoch,
    },
    /// The answer to [`crate::Input::Move`].
    Moved {
        /// The number from the input.
        request: u64,
        /// The room's host, or the reason why the room was not moved.
        result: Result<Located, MoveRefusal>,
    },
    /// The answer to [`crate::Input::Rebalance`].
    Rebalanced {
        /// The number from the input.
        request: u64,
        /// The loads and the moves.
        report: BalanceReport,
    },
    /// The answer to [`crate::Input::ListDrainMoves`].
    DrainMoves {
        /// The number from the input.
        request: u64,
        /// The rooms of this node, by name.
        moves: Vec<DrainMove>,
    },
    /// This node drains and hosts no room any more (rule 12). Sent once per drain, and again if a room returned
    /// meanwhile.
    Drained,
    /// Write a log line and count a metric.
    Event(PlacementEvent),
}

/// The reason why a room was not moved. The room stays at its host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum MoveRefusal {
    /// No node hosts the room.
    #[error("no such room")]
    NoSuchRoom,
    /// No node has capacity for the room.
    #[error("no other node can take the room: {why}")]
    NoCapacity {
        /// The obstacle, in words.
        why: String,
    },
    /// The requested target cannot take the room.
    #[error("{} cannot take the room: {why}", target.node_id)]
    TargetNotAble {
        /// The requested target.
        target: MemberId,
        /// The obstacle, in words.
        why: String,
    },
    /// Another migration of the room is in progress.
    #[error("the room is already being moved")]
    AlreadyMoving,
    /// A node did not answer in time. If that was the directory node, the room may have moved all the same.
    #[error("the move was not finished in time")]
    TimedOut,
    /// The migration was cancelled.
    #[error("the move was cancelled: {why}")]
    Aborted {
        /// The cause, in words.
        why: String,
    },
}

impl MoveRefusal {
    /// The value of the metric label `reason`.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self {
            Self::NoSuchRoom => "no_such_room",
            Self::NoCapacity { .. } => "no_capacity",
            Self::TargetNotAble { .. } => "target_not_able",
            Self::AlreadyMoving => "already_moving",
            Self::TimedOut => "timed_out",
            Self::Aborted { .. } => "aborted",
        }
    }
}

/// The reason why a room was neither found nor placed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum LocateError {
    /// The room does not exist, and the request did not allow its creation.
    #[error("no such room")]
    NotFound,
    /// No node has capacity for the room.
    #[error("no node can take the room: {why}")]
    NoCapacity {
        /// The obstacle, in words.
        why: String,
    },
    /// The cluster did not answer in time; a retry may succeed.
    #[error("the room's directory node does not answer: {why}")]
    Unavailable {
        /// The obstacle, in words.
        why: String,
    },
}

/// The reason why a session cannot enter a room at this node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AttachRefusal {
    /// Another node serves the room. The session follows only if `epoch` is strictly greater than every epoch that it
    /// has received; otherwise it locates the room again.
    #[error("the room is at {winner} under epoch {epoch}")]
    Moved {
        /// The node that serves the room.
        winner: MemberId,
        /// The room's epoch there.
        epoch: Epoch,
    },
    /// This node neither hosts the room nor has a redirect for it: the session locates it again.
    #[error("the room is not here")]
    NotHere,
}

/// A decision or fault that operators can see in the log, the journal or the metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlacementEvent {
    /// This directory node placed a room.
    Placed {
        /// The room's name.
        room: RoomName,
        /// The host of the room.
        host: MemberId,
        /// The room's epoch.
        epoch: Epoch,
        /// Time since this node learned that the room needs a host.
        took: Duration,
    },
    /// This directory node placed a room again after the loss of its host.
    Replaced {
        /// The room's name.
        room: RoomName,
        /// The lost host.
        from: MemberId,
        /// The new host.
        host: MemberId,
        /// The room's epoch.
        epoch: Epoch,
        /// Time since this node learned that the room needs a host.
        took: Duration,
    },
    /// Two nodes hosted the room, and this directory node selected one of them.
    Conflict {
        /// The room's name.
        room: RoomName,
        /// The node that keeps the room.
        winner: MemberId,
        /// The node that retires the room.
        loser: MemberId,
        /// The room's epoch at the winner.
        epoch: Epoch,
    },
    /// This directory node moved a room.
    Moved {
        /// The room's name.
        room: RoomName,
        /// The former host.
        from: MemberId,
        /// The new host.
        host: MemberId,
        /// The room's epoch.
        epoch: Epoch,
        /// The reason for the move.
        cause: MoveCause,
        /// Time that the target needed for its replica while the room stayed available.
        copied: Duration,
        /// Time during which the room was frozen.
        frozen: Duration,
    },
    /// This directory node cancelled a migration; the room stays at its host.
    MoveAborted {
        /// The room's name.
        room: RoomName,
        /// The host.
        from: MemberId,
        /// The intended target.
        to: MemberId,
        /// The reason.
        why: MoveRefusal,
    },
    /// This directory node could not start to move a room away from a draining node.
    NotDrained {
        /// The room's name.
        room: RoomName,
        /// The draining host.
        source: MemberId,
        /// The reason.
        why: MoveRefusal,
    },
    /// A room whose host died runs again, from a replica.
    Rescued {
        /// The room's name.
        room: RoomName,
        /// The new host.
        host: MemberId,
        /// The lost host, if this directory node has an entry, a report or a request that names it.
        from: Option<MemberId>,
        /// The node that had the replica.
        replica_at: MemberId,
        /// Time since this node learned that the room needs a host.
        waited: Duration,
    },
    /// This directory node dropped the entry of a room whose host is gone, and for which no node has reported a replica.
    Lost {
        /// The room's name.
        room: RoomName,
        /// The lost host.
        from: MemberId,
        /// Participants in the host's last registration.
        participants: u32,
    },
    /// A host did not answer a probe; this directory node places no rooms there for a while.
    HostFailed {
        /// The silent host.
        host: MemberId,
    },
    /// This node has taken a room from a host that answered again before the membership declared it dead.
    NeedlessTakeover {
        /// The room's name.
        room: RoomName,
        /// The former host.
        from: MemberId,
    },
    /// This directory node found no host for a room.
    NoCapacity {
        /// The room's name.
        room: RoomName,
        /// The obstacle, in words.
        why: String,
    },
    /// This host refused a placement below an epoch that it has recorded.
    EpochTooLow {
        /// The room's name.
        room: RoomName,
        /// The epoch of the placement.
        epoch: Epoch,
        /// The counter that the next placement must exceed.
        known: u64,
    },
    /// This node ignored a message.
    Refused {
        /// The sender.
        from: MemberId,
        /// The reason.
        why: MessageRefusal,
    },
    /// A table is full: an entry was dropped or a request refused.
    Full {
        /// The table.
        table: Table,
    },
}

/// The reason why this node ignored a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageRefusal {
    /// The sender's process has ended, or is not in this node's view.
    UnknownProcess,
    /// Another node than the sender decided the epoch.
    ForeignEpoch,
    /// The message answers a request that this node has not sent, or that has ended.
    Unsolicited,
    /// The epoch is older than one that this node has recorded.
    StaleEpoch,
}

/// A bounded table of the core.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Table {
    /// Locate requests of this node.
    Locates,
    /// Locate requests that wait at the directory node.
    Waiting,
    /// Directory entries.
    Entries,
    /// Rooms of this node.
    Rooms,
    /// The declared capacity of this node.
    Capacity,
    /// Sessions that wait for a room of this node to start.
    Attaches,
    /// Rooms without a host of which a node has a replica.
    Orphans,
}
