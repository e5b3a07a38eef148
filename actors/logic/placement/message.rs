//! Placement messages between nodes and their encoding: MessagePack, with the version before the message. Names in
//! `serde(rename)` are those that nodes of released versions send and expect.

use crate::balance::Listing;
use crate::effect::{LocateError, MoveRefusal};
use crate::epoch::{Epoch, Located, RoomHints};
use crate::limits::{MESSAGE_BYTES_MAX, REGISTRATIONS_MAX, ROOM_NAME_BYTES_MAX};
use crate::obstacle::Obstacle;
use crate::rests::Rest;
use serde::{Deserialize, Serialize};
use starling_cluster_types::member::MemberId;
use starling_protocol::RoomName;
use starling_protocol::subroom::public_name;

/// Version of the encoding. New variants keep it; a change that an older node would misread raises it.
pub const BODY_VERSION: u16 = 2;

/// A message between the placement cores of two nodes. Messages of a node to itself are not encoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// To the directory node: find or place a room.
    Locate(Locate),
    /// From the directory node to the node that sent [`Message::Locate`].
    LocateAnswer {
        /// The number of the request.
        request: u64,
        /// The room. It distinguishes answers when a request number is used again.
        room: RoomName,
        /// The host, or a refusal.
        result: Result<Located, DirectoryRefusal>,
    },
    /// From the directory node to a host: serve this room.
    Assign {
        /// The room's name.
        room: RoomName,
        /// The epoch that the sender decided.
        epoch: Epoch,
        /// Always 0. Hosts of version 0.3.0 need the field, and would refuse a room for the people that it announces.
        #[serde(default)]
        participants: u32,
        /// Set if the room's host died: the node with a replica, from which the room starts.
        #[serde(rename = "copy_at")]
        replica_at: Option<MemberId>,
    },
    /// From the host: it serves the room, under this epoch or a greater one than requested.
    AssignAck {
        /// The room's name.
        room: RoomName,
        /// The room's epoch at the host.
        epoch: Epoch,
    },
    /// From the host: it cannot serve the room, because it is full or drains, or because the room did not start.
    AssignRefused {
        /// The room's name.
        room: RoomName,
        /// The epoch from [`Message::Assign`].
        epoch: Epoch,
    },
    /// From the host: it has recorded a higher epoch for the room than the requested one.
    #[serde(rename = "TooLow")]
    EpochTooLow {
        /// The room's name.
        room: RoomName,
        /// The counter that the next epoch must exceed.
        known: u64,
    },
    /// From the host to the directory node and its successor: rooms that the host serves. The successor only records
    /// their epochs.
    Register {
        /// Some of the host's rooms.
        rooms: Vec<Registration>,
    },
    /// From the host to the directory node: the host does not serve the room under this epoch or any lower one.
    Unregister {
        /// The room's name.
        room: RoomName,
        /// The greatest epoch that this applies to.
        epoch: Epoch,
    },
    /// From the directory node to a room's hosts: the node that keeps the room.
    Decision {
        /// The room's name.
        room: RoomName,
        /// The node that keeps the room.
        winner: MemberId,
        /// The epoch that the sender decided.
        epoch: Epoch,
    },
    /// To a host that another node could not reach, directly or through a third node: answer if alive.
    Probe {
        /// The directory node that waits for the answer.
        origin: MemberId,
        /// The number of the probe.
        nonce: u64,
    },
    /// To a third node: forward a probe to that host.
    ProbeVia {
        /// The host to probe.
        target: MemberId,
        /// The number of the probe.
        nonce: u64,
    },
    /// From the probed host, on the path of the probe.
    ProbeAnswer {
        /// The directory node that waits for the answer.
        origin: MemberId,
        /// The probed host.
        target: MemberId,
        /// The number of the probe.
        nonce: u64,
    },
    /// To the directory node: an operator moves a room.
    Move(MoveRequest),
    /// From the directory node to the node that sent [`Message::Move`].
    MoveAnswer {
        /// The number of the request.
        request: u64,
        /// The room. It distinguishes answers when a request number is used again.
        room: RoomName,
        /// The host, or a refusal.
        result: Result<Located, MoveRefusal>,
    },
    /// From the directory node to the target: create a replica of this room.
    Prepare {
        /// The room's name.
        room: RoomName,
        /// The room's epoch at the target if the migration is committed; the sender decided it.
        epoch: Epoch,
        /// The current host.
        from: MemberId,
    },
    /// From the target: the replica exists and receives changes.
    Prepared {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
    },
    /// From the target: there is no replica.
    PrepareRefused {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
        /// The reason.
        why: PrepareRefusal,
    },
    /// From the directory node to the source: freeze the room and send the remaining changes to the replica.
    Freeze {
        /// The room's name.
        room: RoomName,
        /// The room's epoch at the target if the migration is committed; the sender decided it.
        epoch: Epoch,
        /// The node with the replica.
        to: MemberId,
    },
    /// From the source: the replica has every change. A [`Message::Decision`] or [`Message::Abort`] follows.
    #[serde(rename = "Handed")]
    Synced {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
    },
    /// From the source: it keeps the room, which is not frozen.
    #[serde(rename = "HandFailed")]
    FreezeFailed {
        /// The room's name.
        room: RoomName,
        /// The epoch from the request.
        epoch: Epoch,
        /// The reason.
        why: FreezeRefusal,
    },
    /// From the directory node to source and target: the migration is cancelled, and its epoch is never used.
    Abort {
        /// The room's name.
        room: RoomName,
        /// The epoch that the sender decided.
        epoch: Epoch,
    },
    /// From the target to the source: the target serves the room. It repeats the directory node's decision, which may
    /// have been lost.
    #[serde(rename = "Taken")]
    Migrated {
        /// The room's name.
        room: RoomName,
        /// The room's epoch.
        epoch: Epoch,
    },
    /// From a node with a replica to the directory node: the room's host is lost.
    Orphaned {
        /// The room's name.
        room: RoomName,
        /// The epoch that the replica belongs to.
        epoch: Epoch,
        /// The lost host.
        host: MemberId,
    },
    /// From the directory node to a node with a replica: the room has a host.
    Placed {
        /// The room's name.
        room: RoomName,
        /// The room's epoch.
        epoch: Epoch,
    },
    /// From the host to the directory node: a move would end a session, so the directory node starts none for balance.
    Pinned {
        /// The room's name.
        room: RoomName,
    },
    /// From the directory node, after [`Message::Assign`]: the assignment replaces an unresponsive host.
    Replaces {
        /// The room's name.
        room: RoomName,
        /// The epoch of the assignment.
        epoch: Epoch,
        /// The unresponsive host.
        host: MemberId,
    },
    /// From the new host to the replaced one, once that answers again: retire the room.
    TakenOver {
        /// The room's name.
        room: RoomName,
        /// The epoch of the assignment.
        epoch: Epoch,
    },
    /// Before [`Message::Locate`] and [`Message::Assign`]: the room is for people who are in a meeting already, so a full node takes it.
    Needed {
        /// The room's name.
        room: RoomName,
    },
    /// From the host, before [`Message::AssignRefused`]: its reason.
    Declined {
        /// The room's name.
        room: RoomName,
        /// The reason.
        why: Obstacle,
    },
    /// From a draining host to a directory node, after its registrations.
    DrainTargets {
        /// Rooms with their targets; `None` if the room fits on no other node.
        rooms: Vec<(RoomName, Option<MemberId>)>,
    },
    /// To all members after a move, and to a member whose link has opened: these rooms do not move for balance.
    Rests {
        /// The rooms.
        rests: Vec<Rest>,
    },
    /// From a node that plans moves for balance to a host.
    ListRooms {
        /// The number of the survey.
        number: u64,
        /// Whether the host may have to give rooms away. Otherwise only its state counts.
        with_rooms: bool,
    },
    /// The answer to [`Message::ListRooms`].
    Listed {
        /// The number of the survey.
        number: u64,
        /// The host's state and rooms.
        listing: Listing,
    },
}

/// An operator's request to move a room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveRequest {
    /// The node that receives the answer.
    pub asker: MemberId,
    /// The number of the request, with its [`crate::MoveCause`] in the highest byte.
    pub request: u64,
    /// The room's name.
    pub room: RoomName,
    /// The target; `None` = the node with the most headroom.
    pub to: Option<MemberId>,
    /// Number of directory nodes that forwarded the request because their views name another one.
    pub hops: u8,
}

/// The reason why a target creates no replica of a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PrepareRefusal {
    /// The target's process does not support room documents.
    #[error("this node does not support room documents, which a move needs")]
    Unsupported,
    /// The target hosts the room.
    #[error("it already hosts the room")]
    #[serde(rename = "Here")]
    AlreadyHost,
    /// The target has recorded a higher epoch.
    #[error("it has recorded epoch {known} of the room")]
    #[serde(rename = "TooLow")]
    EpochTooLow {
        /// The counter that the next epoch must exceed.
        known: u64,
    },
    /// The target drains.
    #[error("it drains")]
    Draining,
    /// The target's table of rooms is full, or its capacity is in use.
    #[error("it has no capacity for another room")]
    Full,
    /// The source is not alive in the target's view.
    #[error("the source is not in its view")]
    UnknownSource,
    /// The target tried to create the replica without success.
    #[error("it could not replicate the room")]
    Failed,
}

/// The reason why a source keeps a room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum FreezeRefusal {
    /// The room does not run at the source.
    #[error("the room does not run there")]
    #[serde(rename = "NotHere")]
    NotRunning,
    /// The request came too late, took too long, or a greater epoch replaced it.
    #[error("the deadline has passed")]
    TooLate,
    /// The source has frozen as many rooms as it may, or has frozen this one for another migration.
    #[error("too many rooms are frozen")]
    Busy,
    /// The target is not alive in the source's view.
    #[error("the target is not in its view")]
    UnknownTarget,
    /// The source tried to send the remaining changes without success.
    #[error("it could not send the last changes")]
    Failed,
    /// Sent by version 0.3.0 for a room with subrooms, until it has the target's metadata.
    #[error("the target is not in its view")]
    NeedsSubrooms,
}

/// A request to the directory node to find or place a room.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Locate {
    /// The node that receives the answer.
    pub asker: MemberId,
    /// The number of the request.
    pub request: u64,
    /// The room's name.
    pub room: RoomName,
    /// Whether to place the room if it does not exist.
    pub create: bool,
    /// Properties for a new placement.
    pub hints: RoomHints,
    /// A host that the sender could not reach.
    pub failed_host: Option<MemberId>,
    /// Number of directory nodes that forwarded the request because their views name another one.
    pub hops: u8,
}

/// A room that a host registers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    /// The room's name.
    pub room: RoomName,
    /// The room's epoch.
    pub epoch: Epoch,
    /// The number of participants.
    pub participants: u32,
    /// The room's standby.
    pub standby: Option<MemberId>,
}

/// The directory node's answer when it names no host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DirectoryRefusal {
    /// The request has failed.
    Final(LocateError),
    /// The nodes' views differ, or a table is full: retry shortly.
    #[serde(rename = "AskAgain")]
    Retry,
}

/// The reason why a message cannot be encoded or decoded.
#[derive(Debug, thiserror::Error)]
pub enum MessageError {
    /// The message exceeds the size limit.
    #[error("placement message of {bytes} bytes exceeds the limit of {limit}")]
    TooLarge {
        /// The size in bytes.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// The sender uses another version.
    #[error("placement message of version {theirs}; this node reads version {ours}")]
    Version {
        /// The sender's version.
        theirs: u16,
        /// This node's version.
        ours: u16,
    },
    /// The message has this node's version, but is corrupt or of an unknown variant.
    #[error("placement message of version {BODY_VERSION} is unreadable: {0}")]
    Malformed(String),
    /// A room name exceeds the length limit.
    #[error("room name of {bytes} bytes in a placement message exceeds the limit of {limit}")]
    RoomName {
        /// The length in bytes.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// The message registers more rooms than allowed.
    #[error("{rooms} registrations in one placement message exceed the limit of {limit}")]
    Registrations {
        /// The number of registered rooms.
        rooms: usize,
        /// The limit.
        limit: usize,
    },
    /// The message cannot be encoded.
    #[error("placement message cannot be encoded: {0}")]
    Encode(String),
}

#[derive(Serialize)]
struct BodyOut<'a>(u16, &'a Message);

#[derive(Deserialize)]
struct BodyIn(#[expect(dead_code, reason = "read before, by Versioned")] u16, Message);

#[derive(Deserialize)]
struct Versioned(u16, serde::de::IgnoredAny);

impl Message {
    /// Encodes the message.
    ///
    /// # Errors
    /// [`MessageError::Encode`] and [`MessageError::TooLarge`]; messages of the core cause neither.
    pub fn encode(&self) -> Result<Vec<u8>, MessageError> {
        let bytes =
            rmp_serde::to_vec(&BodyOut(BODY_VERSION, self)).map_err(|why| MessageError::Encode(why.to_string()))?;
        if bytes.len() > MESSAGE_BYTES_MAX {
            return Err(MessageError::TooLarge { bytes: bytes.len(), limit: MESSAGE_BYTES_MAX });
        }
        Ok(bytes)
    }

    /// Decodes a message.
    ///
    /// # Errors
    /// [`MessageError`] for a message that is too large, of another version, malformed, or beyond a limit.
    pub fn decode(bytes: &[u8]) -> Result<Self, MessageError> {
        if bytes.len() > MESSAGE_BYTES_MAX {
            return Err(MessageError::TooLarge { bytes: bytes.len(), limit: MESSAGE_BYTES_MAX });
        }

        let malformed = |why: rmp_serde::decode::Error| MessageError::Malformed(why.to_string());
        let Versioned(theirs, _) = rmp_serde::from_slice(bytes).map_err(malformed)?;
        if theirs != BODY_VERSION {
            return Err(MessageError::Version { theirs, ours: BODY_VERSION });
        }

        let BodyIn(_, message) = rmp_serde::from_slice(bytes).map_err(malformed)?;
        message.check()?;
        Ok(message)
    }

    /// The room that the message is about; `None` for probes and for messages about several rooms.
    pub(crate) fn room(&self) -> Option<&RoomName> {
        match self {
            Self::Locate(Locate { room, .. })
            | Self::LocateAnswer { room, .. }
            | Self::Assign { room, .. }
            | Self::AssignAck { room, .. }
            | Self::AssignRefused { room, .. }
            | Self::EpochTooLow { room, .. }
            | Self::Unregister { room, .. }
            | Self::Decision { room, .. }
            | Self::Move(MoveRequest { room, .. })
            | Self::MoveAnswer { room, .. }
            | Self::Prepare { room, .. }
            | Self::Prepared { room, .. }
            | Self::PrepareRefused { room, .. }
            | Self::Freeze { room, .. }
            | Self::Synced { room, .. }
            | Self::FreezeFailed { room, .. }
            | Self::Abort { room, .. }
            | Self::Migrated { room, .. }
            | Self::Orphaned { room, .. }
            | Self::Pinned { room }
            | Self::Needed { room }
            | Self::Declined { room, .. }
            | Self::Replaces { room, .. }
            | Self::TakenOver { room, .. }
            | Self::Placed { room, .. } => Some(room),
            Self::Register { .. }
            | Self::Probe { .. }
            | Self::ProbeVia { .. }
            | Self::ProbeAnswer { .. }
            | Self::DrainTargets { .. }
            | Self::Rests { .. }
            | Self::ListRooms { .. }
            | Self::Listed { .. } => None,
        }
    }

    fn check(&self) -> Result<(), MessageError> {
        match self {
            Self::Register { rooms } if rooms.len() > REGISTRATIONS_MAX => {
                Err(MessageError::Registrations { rooms: rooms.len(), limit: REGISTRATIONS_MAX })
            }
            Self::Register { rooms } => rooms.iter().try_for_each(|registration| check_name(&registration.room)),
            Self::Listed { listing, .. } => listing.rooms.iter().try_for_each(|listed| check_name(&listed.room)),
            _ => self.room().map_or(Ok(()), check_name),
        }
    }
}

fn check_name(room: &RoomName) -> Result<(), MessageError> {
    if public_name(room).len() > ROOM_NAME_BYTES_MAX {
        return Err(MessageError::RoomName { bytes: room.len(), limit: ROOM_NAME_BYTES_MAX });
    }
    Ok(())
}
