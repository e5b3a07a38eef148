//! The outputs of a simulated room, and its links.

use super::{Replica, ReplicationMessage};
use starling_cluster_types::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::leave_request::Action;
use starling_room_logic::{HostReply, SubroomMessage, Ticket};

/// The links from a room's node to others.
#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    /// The processes with a link.
    pub up: Vec<MemberId>,
    /// All links are congested.
    pub congested: bool,
}

/// An output of a room. The order matters.
#[derive(Clone, Debug)]
pub(crate) enum Output {
    /// Send a message to another node with a link.
    Cast {
        /// The receiver.
        to: MemberId,
        /// The message.
        message: ReplicationMessage,
    },
    /// The answer to a [`super::RoomRequest`].
    Answer {
        /// The number of the request.
        number: u64,
        /// The answer.
        answer: Answer,
        /// Whether the standby has acknowledged the underlying change.
        is_acknowledged: bool,
    },
    /// The reply to a call of the server API.
    CallReply {
        /// The number of the request.
        number: u64,
        /// The reply.
        reply: HostReply,
    },
    /// Send a reliable message to a client.
    Data {
        /// `PA_…` of the receiver.
        to: String,
        /// `PA_…` of the sender.
        sender: String,
        /// The sequence number.
        sequence: u32,
    },
    /// The number of participants changed.
    Load(u32),
    /// A client's join started a session.
    Started {
        /// `PA_…` of the session.
        sid: String,
        /// The participant's identity.
        identity: ParticipantIdentity,
    },
    /// A session ended.
    Ended {
        /// `PA_…` of the session.
        sid: String,
        /// The request to leave that its client was sent.
        leave: Option<(DisconnectReason, Action)>,
    },
    /// Send a message to the root or to a subroom.
    ToPart {
        /// The receiver's node.
        to: MemberId,
        /// The message.
        message: Box<SubroomMessage>,
    },
    /// Find the host of this subroom's root.
    LocateRoot {
        /// The node with which the root may have been lost.
        failed_host: Option<MemberId>,
        /// Whether a missing root is placed.
        create: bool,
    },
    /// The room got its first subroom, or lost its last one.
    HasSubrooms(bool),
    /// The replica at the target has every change.
    Synced {
        /// The epoch of the migration.
        epoch: Epoch,
    },
    /// The last changes could not be sent to the target.
    FreezeFailed {
        /// The epoch of the migration.
        epoch: Epoch,
    },
    /// Send the participants to the winner of a conflict.
    Merge {
        /// The winner.
        winner: MemberId,
        /// The room's document.
        replica: Replica,
    },
    /// Store a replica of the room, which moved to another node.
    KeepDeparted(Box<starling_room_logic::DepartedRoom>),
    /// Redirect all participants.
    Redirect {
        /// The new host.
        winner: MemberId,
        /// The room's epoch there.
        epoch: Epoch,
    },
    /// The room ended: it was empty, or its participants had time to leave for the new host.
    Closed,
}

/// The answer to a [`super::RoomRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    /// The client joined.
    Joined {
        /// `PA_…` of the session.
        sid: String,
    },
    /// The client resumed its session.
    Resumed {
        /// `PA_…` of the session.
        sid: String,
        /// Sequence number of the last reliable message received from the client.
        last_sequence: u32,
        /// The session was rebuilt from the client's information alone.
        is_rebuilt: bool,
    },
    /// The client is not admitted.
    Refused,
    /// The client belongs in a subroom.
    Subroom(Ticket),
    /// The node has no place for the client.
    Full,
    /// The client has to try again, with its session if it has one.
    Unavailable,
    /// The track is published.
    Published {
        /// `TR_…`.
        track: String,
    },
    /// The change is done.
    Done,
    /// The participant does not exist.
    NotThere,
}
