//! Messages of the placement actor.

use crate::continuity::replication::message::ReplicaStoreMessage;
use crate::session::Admission;
use crate::supervisor::message::SupervisorMessage;
use ractor::{ActorRef, RpcReplyPort};
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_placement::{
    AttachRefusal, Epoch, LocateError, Located, Message, MoveRefusal, PlacementSnapshot, RoomHints,
};
use std::sync::Arc;

/// Messages of the placement actor.
#[derive(Debug)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum PlacementMessage {
    /// Finds the host of a room, or assigns one if `create` is set.
    Locate {
        room: String,
        create: bool,
        hints: RoomHints,
        failed_host: Option<MemberId>,
        reply: RpcReplyPort<Result<Located, LocateError>>,
    },
    /// Asks whether a session may enter a room of this node.
    Attach { room: String, epoch: Option<Epoch>, reply: RpcReplyPort<Result<Epoch, AttachRefusal>> },
    /// An operator moves a room.
    Move { room: String, to: Option<MemberId>, reply: RpcReplyPort<Result<Located, MoveRefusal>> },
    /// This node has a replica of a room whose host is gone.
    Orphaned { room: String, epoch: Epoch, host: MemberId },
    /// Sets the actors that run rooms and store replicas.
    Bind { supervisor: ActorRef<SupervisorMessage>, replica_store: ActorRef<ReplicaStoreMessage> },
    /// Migration, target: the replica of the room has arrived.
    Prepared { room: String, epoch: Epoch },
    /// Migration, target: the room could not be replicated.
    PrepareFailed { room: String, epoch: Epoch },
    /// Migration, source: the target has the complete document of the frozen room.
    Synced { room: String, epoch: Epoch },
    /// Migration, source: the room could not freeze, or the target did not catch up in time.
    FreezeFailed { room: String, epoch: Epoch },
    /// The cluster changed.
    View(Arc<View>),
    /// A placement message from another node.
    Received { from: MemberId, message: Box<Message>, admission: Admission },
    /// A room that placement requested is running.
    Started { room: String, epoch: Epoch },
    /// A room that placement requested could not start.
    Refused { room: String, epoch: Epoch },
    /// Number of connected participants in a room.
    Load { room: String, participants: u32 },
    /// A room of this node ended.
    Ended { room: String },
    /// The link to this process of a node was closed.
    Lost(MemberId),
    /// Returns the state of the placement core.
    Inspect { reply: RpcReplyPort<PlacementSnapshot> },
    /// A deadline of the core may have passed.
    Wake,
}

starling_runtime::message!(PlacementMessage);
