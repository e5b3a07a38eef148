//! Messages of the placement actor.

use crate::continuity::replication::message::ReplicaStoreMessage;
use crate::session::Admission;
use crate::supervisor::message::SupervisorMessage;
use ractor::{ActorRef, RpcReplyPort};
use starling_cluster::member::MemberId;
use starling_placement::{
    AttachRefusal, BalanceReport, DrainMove, Epoch, Input, LocateError, Located, Message, MoveCause, MoveRefusal,
    PlacementSnapshot, RoomHints,
};
use starling_protocol::RoomName;

/// Messages of the placement actor.
#[derive(Debug)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum PlacementMessage {
    /// An input of the core that needs no reply.
    Input(Input),
    /// Finds the host of a room, or assigns one if `create` is set.
    Locate {
        room: RoomName,
        create: bool,
        hints: RoomHints,
        failed_host: Option<MemberId>,
        reply: RpcReplyPort<Result<Located, LocateError>>,
    },
    /// Asks whether a session may enter a room of this node.
    Attach { room: RoomName, epoch: Option<Epoch>, reply: RpcReplyPort<Result<Epoch, AttachRefusal>> },
    /// An operator or this node moves a room.
    Move { room: RoomName, to: Option<MemberId>, cause: MoveCause, reply: RpcReplyPort<Result<Located, MoveRefusal>> },
    /// An operator evens out the loads, or previews that.
    Rebalance { is_preview: bool, reply: RpcReplyPort<BalanceReport> },
    /// Lists where a drain takes the rooms of this node. A drain keeps the targets of a preview.
    ListDrainMoves { is_preview: bool, reply: RpcReplyPort<Vec<DrainMove>> },
    /// Sets the actors that run rooms and store replicas.
    Bind { supervisor: ActorRef<SupervisorMessage>, replica_store: ActorRef<ReplicaStoreMessage> },
    /// A placement message from another node.
    Received { from: MemberId, message: Box<Message>, admission: Admission },
    /// Lists the rooms that have left this node or lost their host, and may have no new one yet.
    Unconfirmed { reply: RpcReplyPort<Vec<RoomName>> },
    /// Returns the state of the placement core.
    Inspect { reply: RpcReplyPort<PlacementSnapshot> },
    /// A deadline of the core may have passed.
    Wake,
}

starling_runtime::message!(PlacementMessage);
