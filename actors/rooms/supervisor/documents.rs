//! The search for the document from which a room starts on this node.

use crate::continuity::replication::message::{ReplicaStoreMessage, TakenReplica};
use crate::continuity::replication::replica_search::{SearchResult, age, search};
use crate::local_rooms::LocalRooms;
use crate::supervisor::message::FoundDocument;
use ractor::ActorRef;
use starling_cluster::member::MemberId;
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::LateReplicas;
use starling_runtime::calls::ask;

/// Where the document of a room may be.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// At this node, which has received it from the room's living host.
    Migration,
    /// At this node. Placement names a further one only if it knows that the previous host is lost.
    Replicas { at: Option<MemberId> },
}

/// The document that a room continues from: this node's replica, or a later one.
pub(super) async fn find_document(
    context: &LocalRooms,
    replica_store: &ActorRef<ReplicaStoreMessage>,
    room: &RoomName,
    epoch: &Epoch,
    source: Source,
) -> FoundDocument {
    let name = room.to_owned();
    let is_migration = source == Source::Migration;
    let replica_at = if let Source::Replicas { at } = source { at } else { None };
    let is_rescued = replica_at.as_ref() == Some(&context.me);
    let taken = ask(replica_store, |reply| ReplicaStoreMessage::TakeReplica { room: name, is_rescued, reply }).await;
    let TakenReplica { replica: own, loss } = taken.unwrap_or_default();
    let own_epoch = own.as_ref().map(|(epoch, _)| epoch.clone());

    let (replica, late) = match &replica_at {
        Some(replica_at) => {
            let SearchResult { replica, answered } = search(context, room, replica_at, own).await;
            let late = LateReplicas::new(epoch.clone(), replica.as_ref().map(age), answered);
            (replica, Some(late))
        }
        // Placement may not have recorded the epoch of this replica. Use it all the same, otherwise the participants
        // would lose their sessions.
        None => (own, None),
    };

    // A replica of another epoch may be that of another host.
    let loss = if replica.as_ref().map(|(epoch, _)| epoch) == own_epoch.as_ref() { loss } else { None };
    let document = replica.map(|(of, document)| {
        let sessions = document.sessions.len();
        let replica_at = replica_at.map(tracing::field::display);
        tracing::info!(%room, %epoch, %of, sessions, replica_at, is_migration, "room restored from its replica");
        metrics::counter!("starling_rooms_restored_total").increment(1);
        Box::new(document)
    });

    // This node may have the checkpoints although placement has named another standby, or none.
    FoundDocument { is_rescued: document.is_some() && !is_migration, document, loss, late }
}
