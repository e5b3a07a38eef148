//! Inputs of the placement core.

use crate::epoch::{Epoch, RoomHints};
use crate::message::{Message, PrepareRefusal};
use crate::move_cause::MoveCause;
use starling_cluster_types::View;
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use std::sync::Arc;

/// The measured traffic of a room.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RoomTraffic {
    /// Outgoing kilobits per second.
    pub egress_kbps: u32,
    /// Incoming and outgoing packets.
    pub packets_per_second: u32,
    /// A client would have to resume after a move.
    pub is_noticed: bool,
}

/// An event that the caller reports to the placement core.
#[derive(Clone, Debug)]
pub enum Input {
    /// The cluster changed. Also the first input.
    View(Arc<View>),
    /// A session or request at this node needs the host of a room.
    Locate {
        /// The caller's number for the answer, [`crate::Effect::Located`]. A pending request is replaced by one with
        /// the same number.
        request: u64,
        /// The room's name.
        room: RoomName,
        /// Whether to place the room if it does not exist.
        create: bool,
        /// Properties for a new placement.
        hints: RoomHints,
        /// The host from the previous answer, if the caller could not reach it.
        failed_host: Option<MemberId>,
    },
    /// People who are in a meeting already need this room. For [`crate::limits::NEEDED_TIME`], it is placed even if all nodes are full.
    Needed {
        /// The room's name.
        room: RoomName,
    },
    /// Whether this node keeps its remaining capacity for the rooms that it has.
    RefusesNewRooms(bool),
    /// Whether this node's public link has just fallen silent, so that its rooms may be about to leave.
    LinkInDoubt(bool),
    /// The caller no longer waits; no answer follows.
    Cancel {
        /// The number from [`Input::Locate`].
        request: u64,
    },
    /// A placement message arrived from another node.
    Received {
        /// The process that authenticated the link.
        from: MemberId,
        /// The message.
        message: Message,
    },
    /// The answer to [`crate::Effect::StartRoom`]: the room runs.
    RoomStarted {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
    },
    /// The answer to [`crate::Effect::StartRoom`]: the room does not run.
    RoomRefused {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
    },
    /// The participants of a room of this node changed.
    RoomLoad {
        /// The room's name.
        room: RoomName,
        /// The number of connected participants.
        participants: u32,
        /// Whether a move would end a session. Such a room moves for a drain or an operator, but not for balance.
        is_pinned: bool,
    },
    /// A room of this node has subrooms, or has none any more. The room repeats this after each start, also at the target of a move.
    RoomSubrooms {
        /// The room's name.
        room: RoomName,
        /// Whether the room has subrooms.
        has_subrooms: bool,
    },
    /// A room of this node ended by itself.
    RoomEnded {
        /// The room's name.
        room: RoomName,
    },
    /// A session enters a room at this node.
    Attach {
        /// The caller's number for the answer, [`crate::Effect::Attached`].
        request: u64,
        /// The room's name.
        room: RoomName,
        /// The epoch from the directory or from a redirect; `None` if the session has none.
        epoch: Option<Epoch>,
    },
    /// The latest measurements of rooms of this node.
    Traffic(Vec<(RoomName, RoomTraffic)>),
    /// An operator or this node moves a room.
    Move {
        /// The caller's number for the answer, [`crate::Effect::Moved`].
        request: u64,
        /// The room's name.
        room: RoomName,
        /// The target; `None` = the node with the most headroom.
        to: Option<MemberId>,
        /// The reason, for the journal.
        cause: MoveCause,
    },
    /// An operator evens out the loads now, even with rooms that rest.
    Rebalance {
        /// The caller's number for the answer, [`crate::Effect::Rebalanced`].
        request: u64,
        /// Whether to only list the moves.
        is_preview: bool,
    },
    /// An operator asks where a drain takes the rooms of this node.
    ListDrainMoves {
        /// The caller's number for the answer, [`crate::Effect::DrainMoves`].
        request: u64,
        /// Whether a drain within [`crate::limits::PREVIEW_KEPT`] has to keep these targets.
        is_preview: bool,
    },
    /// The answer to [`crate::Effect::PrepareRoom`]: the replica exists and receives changes.
    Prepared {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
    },
    /// The answer to [`crate::Effect::PrepareRoom`]: there is no replica.
    PrepareRefused {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
        /// The reason.
        why: PrepareRefusal,
    },
    /// The answer to [`crate::Effect::FreezeRoom`]: the replica has every change.
    Synced {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
    },
    /// The answer to [`crate::Effect::FreezeRoom`]: the replica did not receive every change.
    FreezeFailed {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
    },
    /// This node has a replica of a room whose host is lost: the room needs a new host.
    Orphaned {
        /// The room's name.
        room: RoomName,
        /// The epoch that the replica belongs to.
        epoch: Epoch,
        /// The lost host.
        host: MemberId,
    },
    /// The link to that process ended, and messages on it are lost.
    LinkLost(MemberId),
    /// The time returned by [`crate::PlacementCore::next_deadline`] has come.
    Tick,
}
