//! The requests about room documents.

use serde::{Deserialize, Serialize};
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{Document, MergeSource};
use starling_runtime::requests;
use starling_runtime::service::{Service, Topic};

/// Casts that may wait in the replica store's mailbox; further ones are dropped and counted. The sender notices the gap.
pub(crate) const WAITING_MAX: usize = 4_096;

/// Its casts are [`Message`](starling_room_logic::continuity::wire::Message)s. A fetch sees the effect of all earlier ones.
pub(crate) const REPLICATION: Service = Service::new("replication", Topic(0x0300)).ordered().with_budget(WAITING_MAX);
/// Each merge holds a whole document in memory.
const MERGES: Service = Service::new("merges", REPLICATION.topic).with_budget(256);

requests! {
    REPLICATION;
    FetchReplica("Fetch") -> Option<(Epoch, Document)>;
}

requests! {
    MERGES;
    MergeDocument("Merge") -> bool;
}

/// New host to replica store: send the replica. If the room has started, the latest replica from before that placement is wanted.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FetchReplica {
    pub room: RoomName,
    pub started: Option<Epoch>,
}

/// To a room's host: add the participants that only this document has. The answer is whether it has.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct MergeDocument {
    pub room: RoomName,
    pub epoch: Epoch,
    pub document: Box<Document>,
    #[serde(default)]
    pub source: MergeSource,
}
