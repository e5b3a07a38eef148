//! The way of other nodes' messages to the replica store and to the rooms.

use crate::actors::RoomActors;
use crate::continuity::replication::message::{MERGE_TIMEOUT, ReplicaStoreMessage};
use crate::continuity::replication::wire::{FetchReplica, MergeDocument, REPLICATION, WAITING_MAX};
use crate::local_rooms::LocalRooms;
use crate::room::message::RoomMessage;
use crate::session::Admission;
use starling_cluster::member::MemberId;
use starling_placement::Epoch;
use starling_room_logic::Document;
use starling_runtime::calls::{ask, ask_within};
use starling_runtime::service::{CallRejection, Handler, Routes, count_dropped};
use std::sync::Arc;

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

impl Handler<MergeDocument> for LocalRooms {
    async fn handle(&self, _: &MemberId, request: MergeDocument) -> Result<bool, CallRejection> {
        let MergeDocument { room, document, source, .. } = request;
        let Some(room) = self.served_room(&room) else { return Ok(false) };
        let is_merged = ask_within(&room, MERGE_TIMEOUT, |reply| RoomMessage::Merge { document, source, reply }).await;
        Ok(is_merged == Some(true))
    }
}
