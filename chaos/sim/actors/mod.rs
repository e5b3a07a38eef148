//! The actors of a node, as the simulation has them: thin shells around the state machines of `starling_room_logic`, which return what the
//! real actors would send.

mod calls;
mod fact;
mod fencing;
mod outputs;
mod replica_store;
mod requests;
mod room;
mod roster;

pub(crate) use calls::{message_to_all, numbered_message, room_sid};
pub(crate) use fact::Fact;
pub use fencing::FencingBug;
pub(crate) use fencing::{Connections, FencingMessage};
pub(crate) use outputs::{Answer, Links, Output};
pub(crate) use replica_store::{ReplicaStore, ReplicaStoreOutput};
pub(crate) use requests::RoomRequest;
pub(crate) use room::{Room, RoomKind, RoomOrigin};

use starling_placement::Epoch;
use starling_room_logic::Document;
use starling_room_logic::continuity::wire::Message;

/// A message between a room's host and a replica store.
#[derive(Clone, Debug)]
pub(crate) struct ReplicationMessage(pub(crate) Message);

impl ReplicationMessage {
    /// Whether the message acknowledges a change.
    #[must_use]
    pub(crate) fn is_acknowledgement(&self) -> bool {
        matches!(self.0, Message::Ack { .. })
    }

    /// Removes the changes but keeps their version, like a replica store that acknowledges changes without applying
    /// them.
    pub(crate) fn remove_changes(&mut self) {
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
            Message::LateData { room, epoch, messages, .. } => {
                write!(formatter, "{} late for {room} {epoch}", messages.len())
            }
        }
    }
}

/// A room document with its epoch.
#[derive(Clone, Debug)]
pub(crate) struct Replica {
    epoch: Epoch,
    pub(crate) document: Box<Document>,
}

impl Replica {
    /// The order of replicas of a room: the greatest is the latest.
    #[must_use]
    pub(crate) fn age(&self) -> (&Epoch, u64) {
        (&self.epoch, self.document.version)
    }

    /// Gives every session another sid, as a host does that lost its sessions.
    pub(crate) fn rename(&mut self) {
        let sessions = std::mem::take(&mut self.document.sessions);
        for (sid, mut record) in sessions {
            let other = format!("PA_{}", sid.chars().skip(3).collect::<String>().chars().rev().collect::<String>());
            if let Ok(mut info) = record.info.read::<starling_protocol::livekit::ParticipantInfo>() {
                info.sid.clone_from(&other);
                record.info = starling_actor_types::blob::Blob::of(&info);
            }
            self.document.sessions.insert(other, record);
        }
    }
}
