//! Payloads between simulated nodes, and of a node to itself.

use crate::actors::{FencingMessage, Replica, ReplicationMessage, RoomRequest};
use starling_cluster_types::member::MemberId;
use starling_placement::{Epoch, Input};
use starling_protocol::RoomName;
use starling_room_logic::{Attempt, HostReply, RoomCall, SubroomMessage};

/// A payload between two nodes, or of a node to itself.
#[derive(Debug)]
pub(crate) enum Payload {
    /// An input for the placement core.
    Input(Input),
    /// A replication message between a room and a replica store.
    Replication { from: MemberId, message: ReplicationMessage },
    /// A client's request to its room, forwarded by the signal node.
    Request { room: RoomName, request: RoomRequest },
    /// An attempt to deliver a call of the server API.
    Call { request: u64, room: RoomName, attempt: Attempt, call: RoomCall },
    /// The reply to [`Payload::Call`].
    CallReply { request: u64, reply: HostReply },
    /// A message between a root and a subroom.
    ToPart { from: MemberId, message: Box<SubroomMessage> },
    /// A message about the connections of a root or subroom.
    Fencing { from: MemberId, part: RoomName, message: FencingMessage },
    /// Requests the replica of a room.
    Fetch { from: MemberId, room: RoomName, epoch: Epoch },
    /// The answer to [`Payload::Fetch`].
    Fetched { from: usize, room: RoomName, epoch: Epoch, replica: Option<Replica> },
    /// The timeout of [`Payload::Fetch`].
    FetchEnds { room: RoomName, epoch: Epoch, is_last: bool },
    /// The loser of a conflict sends its participants to the winner.
    Merge { from: MemberId, call: u64, room: RoomName, replica: Replica },
    /// A late replica of a room that has moved since its start.
    MergeLate { room: RoomName, replica: Replica },
    /// The answer to [`Payload::Merge`], or its timeout.
    Merged { call: u64 },
}
