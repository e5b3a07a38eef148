//! Messages of the supervisor, besides the ends of its child actors.

use crate::room::message::RoomMessage;
use ractor::{ActorRef, RpcReplyPort};
use starling_cluster::View;
use starling_cluster::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{Document, HeldRoom, HostLoss, LateReplicas};
use std::sync::Arc;

/// Messages of the supervisor.
#[derive(Debug)]
#[expect(missing_docs, reason = "the documentation of a variant explains its fields")]
pub enum SupervisorMessage {
    /// Starts a room unless it is running; placement receives the result. The room continues from this node's replica
    /// or from the one at `replica_at`.
    Start { name: RoomName, epoch: Epoch, replica_at: Option<MemberId> },
    /// Like `Start`, for a room that migrates here. This node has the replica, and the source transfers the sessions.
    Arrive { name: RoomName, epoch: Epoch },
    /// The search for a room's document has ended.
    DocumentFound { name: RoomName, epoch: Epoch, found: FoundDocument },
    /// The room continues at another node. Its participants are sent there.
    Retire { name: RoomName, winner: MemberId, epoch: Epoch },
    /// Forwards a message to a room, if it is running.
    Forward { name: RoomName, message: Box<RoomMessage> },
    /// The living nodes, or their ability to take rooms, changed.
    View(Arc<View>),
    /// The link to this process of a node was closed.
    Lost(MemberId),
    /// Finds a room.
    Room { name: RoomName, reply: RpcReplyPort<Option<ActorRef<RoomMessage>>> },
    /// Lists all rooms by name.
    Rooms { reply: RpcReplyPort<Vec<(RoomName, ActorRef<RoomMessage>)>> },
    /// Lists one room, or all, including those that are starting.
    Held { name: Option<RoomName>, reply: RpcReplyPort<Vec<HeldRoom>> },
    /// Returns the state for operators.
    Describe { reply: RpcReplyPort<serde_json::Value> },
    /// Ends all rooms and refuses new ones.
    Shutdown { reply: RpcReplyPort<()> },
}

starling_runtime::message!(SupervisorMessage);

/// The result of the search for a room's document.
#[derive(Debug)]
pub struct FoundDocument {
    /// `None`: the room starts empty.
    pub document: Option<Box<Document>>,
    /// The document is that of a lost host, and not of a migration.
    pub is_rescued: bool,
    /// The host of the document, if this node had its replica.
    pub loss: Option<HostLoss>,
    /// The previous host was lost: other nodes may still have later replicas.
    pub late: Option<LateReplicas>,
}
