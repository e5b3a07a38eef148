//! Joins and calls that go on from the root of a large room to its subrooms.

use crate::rooms::Rooms;
use futures_util::future::join_all;
use ractor::ActorRef;
use starling_placement::RoomHints;
use starling_protocol::RoomName;
use starling_room_logic::{Attempt, CallRefusal, CallRoute, HostReply, Join, JoinError, RoomAnswer, RoomCall, Ticket};
use starling_rooms::{Opened, RoomMessage, Session};
use starling_runtime::calls::ask;
use starling_runtime::clock;
use std::time::Duration;
use tokio::time::timeout;

/// Time for a subroom to report its media quality. A silent one must not use up the time of the whole call.
const QUALITY_TIMEOUT: Duration = Duration::from_secs(2);

impl Rooms {
    /// Opens the session where the root's answer sends it. If that subroom has no place, the root decides again.
    pub(crate) async fn follow_ticket(&self, join: &Join, mut opened: Opened) -> Result<Session, JoinError> {
        let mut refused_by = Vec::new();
        loop {
            let ticket = match opened {
                Opened::Session(session) => return Ok(session),
                Opened::Subroom(ticket) => ticket,
            };
            let mut join = join.clone();
            refused_by.push(ticket.subroom.clone());

            match self.join_subroom(&join, ticket).await {
                Err(JoinError::NodeFull { .. } | JoinError::NoCapacity { .. }) if !join.parameters.reconnect => {}
                result => return result,
            }

            // The root takes the join itself after a few refusals.
            join.routing.refused_by.clone_from(&refused_by);
            opened = self.open_at_host(&join, &self.hints(&join), false).await?;
        }
    }

    async fn join_subroom(&self, join: &Join, ticket: Ticket) -> Result<Session, JoinError> {
        let hints = RoomHints { max_participants: 0, region: ticket.region.clone(), is_return: false };
        // The search for the host starts a subroom that has run before, so that its host looks for replicas.
        let create = !join.parameters.reconnect && ticket.last_host.is_none();
        let mut join = join.clone();
        join.routing.ticket = Some(ticket);
        match self.open_at_host(&join, &hints, create).await? {
            Opened::Session(session) => Ok(session),
            Opened::Subroom(_) => Err(JoinError::Unavailable { reason: "a subroom has passed the join on".into() }),
        }
    }

    /// Performs a call that the root of this node has delegated.
    pub(crate) async fn delegate(&self, subroom: &RoomName, call: RoomCall, attempt: &Attempt) -> HostReply {
        match self.call_subroom(subroom, call, attempt).await {
            Some(RoomAnswer::Nothing) => HostReply::Answered(RoomAnswer::Refused(CallRefusal::NoParticipant)),
            Some(answer) => HostReply::Answered(answer),
            None => HostReply::Interrupted,
        }
    }

    /// Reads the media quality in the subrooms of a root. Those that do not answer in time are left out.
    pub(crate) async fn quality_of_subrooms(
        &self,
        root: &ActorRef<RoomMessage>,
        attempt: &Attempt,
    ) -> Option<Vec<RoomAnswer>> {
        let subrooms = ask(root, |reply| RoomMessage::Subrooms { reply }).await?;
        let calls = subrooms
            .iter()
            .map(|subroom| timeout(QUALITY_TIMEOUT, self.call_subroom(subroom, RoomCall::Quality, attempt)));
        Some(join_all(calls).await.into_iter().flatten().flatten().collect())
    }

    /// Performs a call in all subrooms of a root; `None` unless all of them answer.
    pub(crate) async fn call_subrooms(
        &self,
        root: &ActorRef<RoomMessage>,
        call: &RoomCall,
        attempt: &Attempt,
    ) -> Option<Vec<RoomAnswer>> {
        let subrooms = ask(root, |reply| RoomMessage::Subrooms { reply }).await?;
        let calls = subrooms.iter().map(|subroom| self.call_subroom(subroom, call.clone(), attempt));
        join_all(calls).await.into_iter().collect()
    }

    fn call_subroom<'a>(
        &'a self,
        subroom: &'a RoomName,
        call: RoomCall,
        attempt: &Attempt,
    ) -> futures_util::future::BoxFuture<'a, Option<RoomAnswer>> {
        let route = CallRoute::delegated(attempt, &call, clock::now());
        // Boxed, because the subroom may be on this node, which makes the call recursive.
        Box::pin(async move { self.follow_route(route, subroom, call, &RoomHints::default()).await.ok() })
    }
}
