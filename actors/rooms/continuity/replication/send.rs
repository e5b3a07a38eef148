//! Messages of a room's host to the replica stores of other nodes.

use crate::continuity::replication::message::MERGE_TIMEOUT;
use crate::continuity::replication::wire::{MergeDocument, REPLICATION};
use crate::local_rooms::LocalRooms;
use bytes::Bytes;
use starling_cluster::limits::BODY_BYTES_MAX;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CallError, CastError, Urgency};
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::continuity::wire::Message;
use starling_room_logic::{Document, Failure, MergeSource};
use starling_runtime::encoding::{WireError, encode};
use starling_runtime::node_calls::call_node;

/// Sends a message of a room. Returns the failure that the room has to know.
pub(crate) fn send_replication(context: &LocalRooms, to: &MemberId, mut message: Message) -> Option<Failure> {
    let body = encode_within_limit(&mut message);
    let failure = match body.map(|body| context.cluster.cast(to, REPLICATION.topic, Urgency::Needed, body)) {
        Some(Ok(())) => return None,
        Some(Err(CastError::Congested(_))) => Failure::Congested,
        Some(Err(CastError::NoLink(_))) => Failure::NoLink,
        Some(Err(CastError::TooLarge { .. })) | None => Failure::TooLarge,
    };

    match message {
        // A snapshot may be smaller than the accumulated changes.
        Message::Changes { .. } if failure == Failure::TooLarge => Some(Failure::Congested),
        Message::Changes { .. } | Message::Snapshot { .. } => Some(failure),
        Message::LateData { messages, .. } => {
            metrics::counter!("starling_rooms_late_messages_lost_total").increment(messages.len() as u64);
            None
        }
        // A follower that misses `Drop` deletes its replica by itself.
        _ => None,
    }
}

/// Encodes a message. A snapshot's older reliable messages are dropped until it fits the limit; `None` if it does not fit without any.
fn encode_within_limit(message: &mut Message) -> Option<Bytes> {
    let shrink = |message: &mut Message| match message {
        Message::Snapshot { document, .. } => document.drop_older_messages(),
        _ => false,
    };

    loop {
        match encode(message) {
            Ok(body) => return Some(body),
            Err(WireError::TooLarge { .. }) if shrink(message) => {}
            Err(error) => {
                tracing::warn!(%error, limit = BODY_BYTES_MAX, "room document not sent");
                return None;
            }
        }
    }
}

/// Sends this node's document of a room to `winner`, which merges it into its own. Returns whether it has, or `None` without an answer.
pub(crate) async fn merge_into(
    context: &LocalRooms,
    winner: &MemberId,
    room: RoomName,
    epoch: Epoch,
    document: Box<Document>,
    source: MergeSource,
) -> Option<bool> {
    let mut request = MergeDocument { room, epoch, document, source };
    loop {
        match call_node(&*context.cluster, winner, &request, MERGE_TIMEOUT).await {
            Ok(is_merged) => return Some(is_merged),
            Err(CallError::TooLarge { .. }) if request.document.drop_older_messages() => {}
            Err(error) => {
                tracing::info!(room = %request.room, %winner, %error, "room document not merged by the new host");
                return None;
            }
        }
    }
}
