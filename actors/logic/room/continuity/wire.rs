//! Messages between the host of a room and the replica stores of other nodes: one byte of version, then MessagePack with field
//! names. Nodes of earlier releases read and write the names in the `serde` attributes.
#![expect(missing_docs, reason = "the documentation of a variant explains its fields")]

use crate::continuity::document::{Change, Document};
use serde::{Deserialize, Serialize};
use starling_media_types::codec::Channel;
use starling_placement::Epoch;
use starling_protocol::RoomName;

/// Data channels; messages between nodes carry the index in this list.
pub const CHANNELS: [Channel; 3] = [Channel::Reliable, Channel::Lossy, Channel::DataTrack];

/// Messages without a reply. Each names the room and the epoch under which its host serves the room.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Host to replica store: the whole document. It replaces the replica.
    Snapshot { room: RoomName, epoch: Epoch, version: u64, document: Box<Document> },
    /// Host to replica store: the changes that turn version `after` into `version`.
    Changes { room: RoomName, epoch: Epoch, after: u64, version: u64, changes: Vec<Change> },
    /// Host to replica store: delete the replica. The room has ended, or other nodes have its replicas.
    Drop { room: RoomName, epoch: Epoch },
    /// Replica store to host: all versions up to `version` are applied.
    #[serde(rename = "Have")]
    Ack { room: RoomName, epoch: Epoch, version: u64 },
    /// Replica store to host: send a snapshot. A migration's target begins with this message; its epoch is the migration's.
    #[serde(rename = "Want")]
    NeedSnapshot { room: RoomName, epoch: Epoch },
    /// Replica store to host: the migration to this node is cancelled, or this node's replica blocks another host's. The host
    /// continues to replicate if this node is its standby, and otherwise replies with `Drop`.
    #[serde(rename = "Enough")]
    KeepOnlyAsStandby { room: RoomName, epoch: Epoch },
    /// Replica store to host: no replica is kept, because the room has a later placement (`known`) or a limit is reached.
    Refused { room: RoomName, epoch: Epoch, known: Option<Epoch> },
    /// Former host to new host: reliable messages that arrived after the last version of the document, and the sids of participants
    /// who have left since. The first one, which may be empty, also ends the transfer of sessions.
    #[serde(rename = "Late")]
    LateData {
        room: RoomName,
        epoch: Epoch,
        messages: Vec<LateMessage>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        left: Vec<String>,
    },
}

/// A data message that reached a host which no longer serves the room.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LateMessage {
    /// `PA_…` of its sender.
    pub sid: String,
    /// The channel's index in [`crate::continuity::wire::CHANNELS`].
    pub channel: u8,
    /// The message as its sender sent it.
    pub payload: starling_actor_types::blob::Blob,
}

impl Message {
    /// Name of the room.
    #[must_use]
    pub fn room(&self) -> &RoomName {
        match self {
            Self::Snapshot { room, .. }
            | Self::Changes { room, .. }
            | Self::Drop { room, .. }
            | Self::Ack { room, .. }
            | Self::NeedSnapshot { room, .. }
            | Self::KeepOnlyAsStandby { room, .. }
            | Self::Refused { room, .. }
            | Self::LateData { room, .. } => room,
        }
    }

    /// Whether the receiver is a replica store, rather than a room.
    #[must_use]
    pub fn is_for_replica_store(&self) -> bool {
        matches!(self, Self::Snapshot { .. } | Self::Changes { .. } | Self::Drop { .. })
    }

    /// The answer to a replica store that requests a room which does not run here; `None` for other messages.
    #[must_use]
    pub fn not_here(&self) -> Option<Self> {
        let (Self::NeedSnapshot { room, epoch } | Self::KeepOnlyAsStandby { room, epoch }) = self else { return None };
        Some(Self::Drop { room: room.clone(), epoch: epoch.clone() })
    }
}

/// The number of a channel in messages between nodes.
pub(crate) fn channel_number(channel: Channel) -> Option<u8> {
    (0..).zip(CHANNELS).find_map(|(number, known)| (known == channel).then_some(number))
}
