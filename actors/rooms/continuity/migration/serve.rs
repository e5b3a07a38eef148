//! Target of a migration: handles the source's messages.

use crate::continuity::migration::wire::{
    AWAIT_ROOM_TIMEOUT, AwaitRoom, Cast, FindSuccessors, ImportSessions, MIGRATION, TRANSFER_TIMEOUT,
};
use crate::local_rooms::LocalRooms;
use crate::room::message::RoomMessage;
use crate::session::Successor;
use starling_cluster::member::MemberId;
use starling_runtime::calls::ask_within;
use starling_runtime::encoding::decode;
use starling_runtime::service::{CallRejection, Handler, Routes};
use std::sync::Arc;
use std::time::Duration;

/// Interval at which the target checks whether the room runs.
pub(crate) const AWAIT_ROOM_INTERVAL: Duration = Duration::from_millis(2);

/// Makes this node a target of migrations, and passes relayed datagrams on.
pub(crate) fn register(context: &Arc<LocalRooms>, routes: &mut Routes) {
    routes.add::<AwaitRoom>(context);
    routes.add::<ImportSessions>(context);
    routes.add::<FindSuccessors>(context);

    let context = Arc::clone(context);
    routes.add_casts(MIGRATION, move |from, body| match decode::<Cast>(&body) {
        Ok(cast) => context.datagram_relays.receive(&context, &from, cast),
        Err(error) => tracing::debug!(%from, %error, "relayed datagrams dropped"),
    });
}

/// Step 5: waits up to `AWAIT_ROOM_TIMEOUT` for the room to start here.
impl Handler<AwaitRoom> for LocalRooms {
    async fn handle(&self, _: &MemberId, AwaitRoom { room, .. }: AwaitRoom) -> Result<bool, CallRejection> {
        if !self.config.handover {
            return Ok(false);
        }

        let attempts = AWAIT_ROOM_TIMEOUT.as_millis() / AWAIT_ROOM_INTERVAL.as_millis().max(1);
        for _ in 0..attempts {
            if self.served.contains_key(&room) {
                return Ok(true);
            }
            tokio::time::sleep(AWAIT_ROOM_INTERVAL).await;
        }
        Ok(false)
    }
}

impl Handler<ImportSessions> for LocalRooms {
    async fn handle(&self, from: &MemberId, request: ImportSessions) -> Result<Option<Vec<String>>, CallRejection> {
        let Some(room) = self.served_room(&request.room) else { return Ok(None) };
        let message = |reply| RoomMessage::ImportSessions { from: from.clone(), batch: request.batch, reply };
        Ok(ask_within(&room, TRANSFER_TIMEOUT, message).await.flatten())
    }
}

impl Handler<FindSuccessors> for LocalRooms {
    async fn handle(&self, _: &MemberId, request: FindSuccessors) -> Result<Vec<Successor>, CallRejection> {
        let Some(room) = self.served_room(&request.room) else { return Ok(Vec::new()) };
        let message = |reply| RoomMessage::Successors { sids: request.sids, reply };
        Ok(ask_within(&room, TRANSFER_TIMEOUT, message).await.unwrap_or_default())
    }
}
