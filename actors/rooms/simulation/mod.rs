//! Rooms and replica stores without actors, for the simulation of whole clusters in `chaos/sim`. They drive the cores
//! of `room` and `replication`, and return what the actors would send. The feature `simulation` enables this module;
//! nodes do not use it.

mod calls;
mod fact;
mod fencing;
mod outputs;
mod replica_store;
mod room;
mod serve;
mod stage;

pub use crate::replication::late_replicas::LateReplicas;
pub use calls::{numbered_message, room_sid};
pub use fact::Fact;
pub use fencing::{Connections, FencingBug, FencingMessage};
pub use outputs::{Answer, Links, Output};
pub use replica_store::{ReplicaStore, ReplicaStoreOutput};
pub use room::{Room, RoomKind};
pub use serve::RoomRequest;

use crate::replication::Document;
use crate::replication::late_replicas;
use crate::replication::wire::Message;
use starling_placement::Epoch;
use std::time::Duration;

/// Time for which a host searches for further replicas after the start of a room.
pub const LATE_REPLICA_SEARCH: Duration = late_replicas::LATE_REPLICA_SEARCH;

/// A message between a room's host and a replica store.
#[derive(Clone, Debug)]
pub struct ReplicationMessage(Message);

impl ReplicationMessage {
    /// The room's name.
    #[must_use]
    pub fn room(&self) -> &str {
        match &self.0 {
            Message::Snapshot { room, .. }
            | Message::Changes { room, .. }
            | Message::Drop { room, .. }
            | Message::Ack { room, .. }
            | Message::NeedSnapshot { room, .. }
            | Message::KeepOnlyAsStandby { room, .. }
            | Message::Refused { room, .. }
            | Message::LateData { room, .. } => room,
        }
    }

    /// Whether the receiver is a replica store, rather than a room.
    #[must_use]
    pub fn is_for_replica_store(&self) -> bool {
        matches!(self.0, Message::Snapshot { .. } | Message::Changes { .. } | Message::Drop { .. })
    }

    /// Whether the message acknowledges a change.
    #[must_use]
    pub fn is_acknowledgement(&self) -> bool {
        matches!(self.0, Message::Ack { .. })
    }

    /// The answer to a replica store that requests a room which is not here; `None` for other messages.
    #[must_use]
    pub fn not_here(&self) -> Option<Self> {
        let (Message::NeedSnapshot { room, epoch } | Message::KeepOnlyAsStandby { room, epoch }) = &self.0 else {
            return None;
        };
        Some(Self(Message::Drop { room: room.clone(), epoch: epoch.clone() }))
    }

    /// Removes the changes but keeps their version, like a replica store that acknowledges changes without applying
    /// them.
    pub fn remove_changes(&mut self) {
        if let Message::Changes { changes, .. } = &mut self.0 {
            changes.clear();
        }
    }
}

/// A summary without the contents.
impl std::fmt::Display for ReplicationMessage {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.0 {
            Message::Snapshot { room, epoch, version, .. } => write!(formatter, "snapshot {version} of {room} {epoch}"),
            Message::Changes { room, epoch, after, version, .. } => {
                write!(formatter, "changes {after}-{version} of {room} {epoch}")
            }
            Message::Drop { room, epoch } => write!(formatter, "drop {room} {epoch}"),
            Message::Ack { room, epoch, version } => write!(formatter, "have {version} of {room} {epoch}"),
            Message::NeedSnapshot { room, epoch } => write!(formatter, "want {room} {epoch}"),
            Message::KeepOnlyAsStandby { room, epoch } => write!(formatter, "enough of {room} {epoch}"),
            Message::Refused { room, epoch, known } => write!(formatter, "refuse {room} {epoch}, know {known:?}"),
            Message::LateData { room, epoch, messages } => {
                write!(formatter, "{} late for {room} {epoch}", messages.len())
            }
        }
    }
}

/// A room document with its epoch.
#[derive(Clone, Debug)]
pub struct Replica {
    epoch: Epoch,
    document: Box<Document>,
}

impl Replica {
    /// The order of replicas of a room: the greatest is the latest.
    #[must_use]
    pub fn age(&self) -> (&Epoch, u64) {
        (&self.epoch, self.document.version)
    }

    /// Gives every session another sid, as a host does that lost its sessions.
    pub fn rename(&mut self) {
        let sessions = std::mem::take(&mut self.document.sessions);
        for (sid, mut record) in sessions {
            let other = format!("PA_{}", sid.chars().skip(3).collect::<String>().chars().rev().collect::<String>());
            if let Ok(mut info) = record.info.read::<starling_protocol::livekit::ParticipantInfo>() {
                info.sid.clone_from(&other);
                record.info = starling_runtime::blob::Blob::of(&info);
            }
            self.document.sessions.insert(other, record);
        }
    }
}
