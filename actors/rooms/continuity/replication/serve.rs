//! The requests about room documents, and the way of other nodes' messages to the replica store.

use crate::actors::RoomActors;
use crate::continuity::replication::message::{MERGE_TIMEOUT, ReplicaStoreMessage};
use crate::node_context::NodeContext;
use crate::room::message::RoomMessage;
use crate::session::Admission;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::{Document, MergeSource};
use starling_runtime::calls::{ask, ask_within};
use starling_runtime::requests;
use starling_runtime::service::{CallRejection, Handler, Routes, Service, Topic, count_dropped};
use std::sync::Arc;

/// Casts that may wait in the replica store's mailbox; further ones are dropped and counted. The sender notices the gap.
const WAITING_MAX: usize = 4_096;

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

pub(crate) fn register(actors: &RoomActors, routes: &mut Routes) {
    routes.add::<FetchReplica>(&Arc::new(actors.clone()));
    routes.add::<MergeDocument>(&actors.context);

    let store = actors.replica_store().clone();
    let waiting = Arc::default();
    routes.add_casts(REPLICATION, move |from, body| {
        let Some(admission) = Admission::take(&waiting, WAITING_MAX) else { return count_dropped("overload") };
        // The replica store runs as long as the rooms.
        let _ = store.cast(ReplicaStoreMessage::Received { from, body, admission });
    });
}

impl Handler<FetchReplica> for RoomActors {
    async fn handle(&self, from: &MemberId, request: FetchReplica) -> Result<Option<(Epoch, Document)>, CallRejection> {
        let FetchReplica { room, started } = request;
        let message = |reply| ReplicaStoreMessage::Fetch { from: from.clone(), room, started, reply };
        ask(self.replica_store(), message).await.ok_or(CallRejection::Busy)
    }
}

impl Handler<MergeDocument> for NodeContext {
    async fn handle(&self, _: &MemberId, request: MergeDocument) -> Result<bool, CallRejection> {
        let MergeDocument { room, document, source, .. } = request;
        let Some(room) = self.served_room(&room) else { return Ok(false) };
        let is_merged = ask_within(&room, MERGE_TIMEOUT, |reply| RoomMessage::Merge { document, source, reply }).await;
        Ok(is_merged == Some(true))
    }
}
