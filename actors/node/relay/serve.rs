//! Receives the messages of other nodes about sessions and rooms.

use crate::relay::wire::{
    Attach, CallRoom, Cast, FindSuccessor, HostCloseReason, ListRooms, Open, OpenAnswer, RepeatRoomCall, RoomsPage,
    SESSIONS, Validate,
};
use crate::relay::{Relay, ResumeReason, cluster_rooms, host, host_failover};
use crate::rooms::Rooms;
use starling_cluster::member::MemberId;
use starling_room_logic::{HostReply, JoinError};
use starling_rooms::{SessionOutput, SuccessorAnswer};
use starling_runtime::encoding::{self, WireError};
use starling_runtime::service::{CallRejection, Handler, Routes, count_dropped};
use std::sync::Arc;

pub(crate) fn register(rooms: &Arc<Rooms>, routes: &mut Routes) {
    routes.add::<Open>(rooms);
    routes.add::<Attach>(rooms);
    routes.add::<Validate>(rooms);
    routes.add::<FindSuccessor>(rooms);
    routes.add::<ListRooms>(rooms);
    routes.add::<CallRoom>(rooms);
    routes.add::<RepeatRoomCall>(rooms);

    let relay = Arc::clone(&rooms.relay);
    routes.add_casts(SESSIONS, move |from, body| receive(&relay, &from, &body));

    let rooms = Arc::clone(rooms);
    routes.on_link_lost(move |member| {
        host_failover::fail_over(&rooms, member, rooms.relay.link_lost(member), ResumeReason::LinkLost);
    });
}

fn receive(relay: &Relay, from: &MemberId, body: &[u8]) {
    match encoding::decode::<Cast>(body) {
        Ok(Cast::Requests { session, first, frames }) => relay.receive_requests(from, session, first, &frames),
        Ok(Cast::Responses { session, first, frames }) => relay.receive_responses(from, session, first, &frames),
        Ok(Cast::WebSocketClosed { session }) => relay.websocket_closed(from, session),
        Ok(Cast::Detach { session }) => relay.detach_session(from, session),
        Ok(Cast::HandedOver { session, frames, successor }) => {
            relay.session_ended(from, session, frames, Some(SessionOutput::HandedOver(successor)))
        }
        Ok(Cast::HostClosed { session, frames, end }) => {
            relay.session_ended(from, session, frames, (end == HostCloseReason::Close).then_some(SessionOutput::Close))
        }
        Err(error) => {
            count_dropped(if matches!(error, WireError::Version { .. }) { "version" } else { "unreadable" });
            tracing::warn!(%from, %error, "dropped an unreadable relay message");
        }
    }
}

impl Handler<Open> for Rooms {
    async fn handle(&self, from: &MemberId, request: Open) -> Result<OpenAnswer, CallRejection> {
        Ok(host::open(self, from.clone(), request).await)
    }
}

impl Handler<Attach> for Rooms {
    async fn handle(&self, from: &MemberId, request: Attach) -> Result<OpenAnswer, CallRejection> {
        Ok(host::attach(self, from.clone(), request).await)
    }
}

impl Handler<Validate> for Rooms {
    async fn handle(&self, _: &MemberId, Validate { join }: Validate) -> Result<Result<(), JoinError>, CallRejection> {
        // An unreadable join is refused when the client joins.
        let Ok(join) = join.decode() else { return Ok(Ok(())) };
        Ok(self.validate_here(&join).await)
    }
}

impl Handler<FindSuccessor> for Rooms {
    async fn handle(&self, _: &MemberId, request: FindSuccessor) -> Result<SuccessorAnswer, CallRejection> {
        Ok(self.find_successor(&request.room, request.sid).await)
    }
}

impl Handler<ListRooms> for Rooms {
    async fn handle(&self, _: &MemberId, ListRooms { after, held }: ListRooms) -> Result<RoomsPage, CallRejection> {
        let Some(query) = held else { return Ok(cluster_rooms::page(self.snapshot().await.rooms, after.as_ref())) };

        let holdings = self.holdings(query.name).await.ok_or(CallRejection::Busy)?;
        let page = cluster_rooms::page_of_names(holdings.rooms, after.as_ref());
        Ok(RoomsPage { has_recent_loss: holdings.has_recent_loss, ..page })
    }
}

impl Handler<CallRoom> for Rooms {
    async fn handle(
        &self,
        _: &MemberId,
        CallRoom { room, call, attempt }: CallRoom,
    ) -> Result<HostReply, CallRejection> {
        Ok(self.perform_attempt(&room, call, attempt).await)
    }
}

impl Handler<RepeatRoomCall> for Rooms {
    async fn handle(&self, from: &MemberId, RepeatRoomCall(call): RepeatRoomCall) -> Result<HostReply, CallRejection> {
        Handler::<CallRoom>::handle(self, from, call).await
    }
}
