//! Target of a migration: handles the source's messages.

use crate::continuity::migration::wire::{AWAIT_ROOM_TIMEOUT, Call, Cast, TRANSFER_TIMEOUT};
use crate::node_context::NodeContext;
use crate::room::message::RoomMessage;
use crate::session::Successor;
use bytes::Bytes;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::Unreadable;
use starling_protocol::RoomName;
use starling_runtime::calls::ask_within;
use starling_runtime::encoding::{decode, encode};
use std::sync::Arc;
use std::time::Duration;

/// Interval at which the target checks whether the room runs.
pub(crate) const AWAIT_ROOM_INTERVAL: Duration = Duration::from_millis(2);

/// Handles relayed datagrams.
pub(crate) fn receive(context: &Arc<NodeContext>, from: &MemberId, body: &[u8]) {
    match decode::<Cast>(body) {
        Ok(cast) => context.datagram_relays.receive(context, from, cast),
        Err(error) => tracing::debug!(%from, %error, "relayed datagrams dropped"),
    }
}

/// Answers the source's requests.
pub(crate) async fn serve(context: &Arc<NodeContext>, from: MemberId, body: &[u8]) -> Result<Bytes, Unreadable> {
    let answer = match decode::<Call>(body) {
        Ok(Call::AwaitRoom { room, .. }) => encode(&await_room(context, &room).await),
        Ok(Call::ImportSessions { room, epoch: _, batch }) => {
            let actor = context.served.get(&room).map(|entry| entry.clone());
            let imported = match actor {
                Some(actor) => {
                    let message = |reply| RoomMessage::ImportSessions { from, batch, reply };
                    ask_within(&actor, TRANSFER_TIMEOUT, message).await.flatten()
                }
                None => None,
            };
            encode(&imported)
        }
        Ok(Call::Successors { room, sids }) => encode(&find_successors(context, &room, sids).await),
        Err(error) => Err(error),
    };
    answer.map_err(|error| Unreadable { why: error.to_string() })
}

/// Step 5: waits up to `AWAIT_ROOM_TIMEOUT` for the room to start here. Returns whether it runs.
async fn await_room(context: &Arc<NodeContext>, room: &RoomName) -> bool {
    if !context.config.handover {
        return false;
    }

    let attempts = AWAIT_ROOM_TIMEOUT.as_millis() / AWAIT_ROOM_INTERVAL.as_millis().max(1);
    for _ in 0..attempts {
        if context.served.contains_key(room) {
            return true;
        }
        tokio::time::sleep(AWAIT_ROOM_INTERVAL).await;
    }

    false
}

/// New host: the sessions among `sids` that continue here with their connections, and wait for their WebSockets.
pub(crate) async fn find_successors(context: &NodeContext, room: &RoomName, sids: Vec<String>) -> Vec<Successor> {
    let Some(room) = context.served.get(room).map(|entry| entry.clone()) else { return Vec::new() };

    ask_within(&room, TRANSFER_TIMEOUT, |reply| RoomMessage::Successors { sids, reply }).await.unwrap_or_default()
}
