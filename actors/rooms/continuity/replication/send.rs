//! Messages of a room's host to the replica stores of other nodes.

use crate::continuity::replication::message::MERGE_TIMEOUT;
use crate::node_context::NodeContext;
use bytes::Bytes;
use serde::Serialize;
use starling_cluster::limits::BODY_BYTES_MAX;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::{CastError, Topic, Urgency};
use starling_placement::Epoch;
use starling_protocol::RoomName;
use starling_room_logic::continuity::wire::{Call, Message};
use starling_room_logic::{Document, Failure, MergeSource};
use starling_runtime::encoding::{WireError, decode, encode};

/// Bodies of [`Message`] (casts) and [`Call`].
pub(crate) const REPLICATION: Topic = Topic(0x0300);

/// Sends a message of a room. Returns the failure that the room has to know.
pub(crate) fn send_replication(context: &NodeContext, to: &MemberId, mut message: Message) -> Option<Failure> {
    let body = encode_within_limit(&mut message, |message| match message {
        Message::Snapshot { document, .. } => Some(document),
        _ => None,
    });
    let failure = match body.map(|body| context.cluster.cast(to, REPLICATION, Urgency::Needed, body)) {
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

/// Encodes a message that contains a document. Its older reliable messages are dropped until the message fits the limit; `None` if
/// it does not fit without any.
fn encode_within_limit<M: Serialize>(message: &mut M, document: fn(&mut M) -> Option<&mut Document>) -> Option<Bytes> {
    loop {
        match encode(message) {
            Ok(body) => return Some(body),
            Err(WireError::TooLarge { .. }) if document(message).is_some_and(Document::drop_older_messages) => {}
            Err(error) => {
                tracing::warn!(%error, limit = BODY_BYTES_MAX, "room document not sent");
                return None;
            }
        }
    }
}

/// Sends this node's document of a room to `winner`, which merges it into its own. Returns whether it has, or `None` without an answer.
pub(crate) async fn merge_into(
    context: &NodeContext,
    winner: &MemberId,
    room: RoomName,
    epoch: Epoch,
    document: Box<Document>,
    source: MergeSource,
) -> Option<bool> {
    let body =
        encode_within_limit(&mut Call::Merge { room: room.clone(), epoch, document, source }, |call| match call {
            Call::Merge { document, .. } => Some(document),
            Call::Fetch { .. } => None,
        });

    match context.cluster.call(winner, REPLICATION, body?, MERGE_TIMEOUT).await {
        Ok(answer) => decode(&answer).ok(),
        Err(error) => {
            tracing::info!(%room, %winner, %error, "room document not merged by the new host");
            None
        }
    }
}
