//! Messages of the replica store.

use crate::session::Admission;
use bytes::Bytes;
use ractor::RpcReplyPort;
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{DepartedRoom, Document, HeldRoom, HostLoss};
use std::sync::Arc;
use std::time::Duration;

/// Timeout for the winner of a conflict to merge this node's document. Then clients are sent there in any case, and those whose
/// sessions the winner lacks have to rejoin.
pub(crate) const MERGE_TIMEOUT: Duration = Duration::from_secs(1);

/// Messages to the replica store.
#[derive(Debug)]
pub enum ReplicaStoreMessage {
    /// A message from another node.
    Received { from: MemberId, body: Bytes, admission: Admission },
    /// Another node asks for the replica of a room, or for the latest one from before the placement `started`.
    Fetch { from: MemberId, room: RoomName, started: Option<Epoch>, reply: RpcReplyPort<Option<(Epoch, Document)>> },
    /// The room at `from` may migrate to this node: request a replica.
    PrepareMigration { room: RoomName, epoch: Epoch, from: MemberId },
    /// The migration is cancelled.
    CancelMigration { room: RoomName, epoch: Epoch },
    /// The room has left this node: keep its last document for a while.
    KeepDeparted(Box<DepartedRoom>),
    /// A room starts on this node: remove and return its replica. `is_rescued`: the room's host was lost.
    TakeReplica { room: RoomName, is_rescued: bool, reply: RpcReplyPort<TakenReplica> },
    /// The room runs on this node: deliver the messages that arrived early.
    RoomStarted { room: RoomName },
    /// Lists the replica of one room, or of all.
    Held { name: Option<RoomName>, reply: RpcReplyPort<Vec<HeldRoom>> },
    /// Returns the replicas for operators.
    Describe { reply: RpcReplyPort<serde_json::Value> },
    /// The cluster changed.
    View(Arc<View>),
    /// A deadline may have passed.
    Wake,
}

starling_runtime::message!(ReplicaStoreMessage);

/// This node's replica of a room that starts here.
#[derive(Debug, Default)]
pub struct TakenReplica {
    /// The document, with the epoch under which its host served the room.
    pub replica: Option<(Epoch, Document)>,
    /// That host.
    pub loss: Option<HostLoss>,
}
