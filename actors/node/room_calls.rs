//! Calls for a room on any node: the shell of [`CallRoute`] at the calling node, and the entry at the host.

use crate::relay;
use crate::relay::RetryReason;
use crate::rooms::Rooms;
use ractor::ActorRef;
use starling_cluster::member::MemberId;
use starling_meeting::breakouts::main_room;
use starling_placement::{Located, RoomHints};
use starling_protocol::livekit as lk;
use starling_protocol::subroom::root_of;
use starling_protocol::token::Claims;
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_revocation::Revocation;
use starling_room_logic::{
    Attempt, CallEvent, CallRefusal, CallRoute, CallStep, HostReply, JoinError, RoomAnswer, RoomCall,
};
use starling_rooms::RoomMessage;
use starling_runtime::calls::{REQUEST_WAIT_MAX, Unavailable, ask, ask_within};
use starling_runtime::clock;
use starling_runtime::ids::Ids;
use std::time::Duration;
use tokio::time::{sleep, timeout, timeout_at};

/// Longest wait for the directory node to forget a deleted room. One that is slow does so when it continues.
const UNREGISTER_TIMEOUT: Duration = Duration::from_millis(500);
const UNREGISTER_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Reason why a call has no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallFailure {
    /// Placement has found no host.
    #[error(transparent)]
    Placement(JoinError),
    #[error(transparent)]
    Unavailable(Unavailable),
}

impl From<CallFailure> for Unavailable {
    fn from(failure: CallFailure) -> Self {
        match failure {
            CallFailure::Unavailable(unavailable) => unavailable,
            CallFailure::Placement(JoinError::Unavailable { reason }) => Self::new(reason),
            other => Self::new(other.to_string()),
        }
    }
}

impl Rooms {
    /// Performs a call at the node that hosts the room, once. It waits while the room moves or gets a new host.
    /// [`RoomAnswer::Nothing`] means that the room, or the named part of it, does not exist.
    ///
    /// # Errors
    /// [`Unavailable`] if the room does not answer within [`REQUEST_WAIT_MAX`].
    pub async fn call(&self, room: &RoomName, call: RoomCall) -> Result<RoomAnswer, Unavailable> {
        Ok(self.route_call(room, call, &RoomHints::default()).await?)
    }

    /// Like [`Rooms::call`]. Placement uses `hints` if the call creates the room.
    pub(crate) async fn route_call(
        &self,
        room: &RoomName,
        call: RoomCall,
        hints: &RoomHints,
    ) -> Result<RoomAnswer, CallFailure> {
        // Only its root reaches a subroom.
        if root_of(room).is_some() {
            return Ok(RoomAnswer::Nothing);
        }
        self.call_part(room, call, hints).await
    }

    /// Like [`Rooms::route_call`], also for a subroom.
    pub(crate) async fn call_part(
        &self,
        room: &RoomName,
        call: RoomCall,
        hints: &RoomHints,
    ) -> Result<RoomAnswer, CallFailure> {
        self.follow_route(CallRoute::new(Ids::random().sid(""), &call, clock::now()), room, call, hints).await
    }

    pub(crate) async fn follow_route(
        &self,
        mut route: CallRoute,
        room: &RoomName,
        call: RoomCall,
        hints: &RoomHints,
    ) -> Result<RoomAnswer, CallFailure> {
        let deadline = route.deadline().into();
        let is_here = self.local().served().contains_key(room);
        let mut step = route.start(is_here.then(|| self.node.me.clone()), clock::now());
        let steps = async {
            loop {
                let event = match step {
                    CallStep::Locate { pause, create, failed_host } => {
                        if !pause.is_zero() {
                            sleep(pause).await;
                        }
                        match self.locate_room(room, hints.clone(), create, failed_host).await {
                            Ok(located) => CallEvent::Located(located),
                            Err(JoinError::RoomNotFound) => CallEvent::NotFound,
                            Err(_) if route.awaits_its_host() && !self.local().is_closing() => {
                                CallEvent::Unreachable { was_sent: false }
                            }
                            Err(error) => return Err(CallFailure::Placement(error)),
                        }
                    }
                    CallStep::Send { host, attempt } => self.send(&host, room, call.clone(), attempt).await?,
                    CallStep::Survey => CallEvent::Surveyed { is_absent: self.is_absent(room).await },
                    CallStep::Finish(result) => return result.map_err(CallFailure::Unavailable),
                };
                step = route.handle(event, clock::now());
            }
        };

        let result = timeout_at(deadline, steps).await;
        let result = result.unwrap_or_else(|_| Err(CallFailure::Unavailable(CallRoute::timed_out())));
        result.inspect_err(|error| tracing::info!(room = room.as_str(), %error, "a call for a room has no answer"))
    }

    async fn send(
        &self,
        host: &MemberId,
        room: &RoomName,
        call: RoomCall,
        attempt: Attempt,
    ) -> Result<CallEvent, CallFailure> {
        if *host == self.node.me {
            return Ok(CallEvent::Replied(self.perform_attempt(room, call, attempt).await));
        }
        relay::send_attempt(&self.relay, host, room, call, attempt).await.map_err(|error| {
            CallFailure::Unavailable(Unavailable::new(format!("the room's node cannot read the request: {error}")))
        })
    }

    /// Performs a call for a room of this node. Like a join, it waits while the room starts or is frozen.
    pub(crate) async fn perform_attempt(&self, room: &RoomName, call: RoomCall, attempt: Attempt) -> HostReply {
        if self.may_be_replaced(room).await {
            return HostReply::NotHere;
        }
        match self.ask_hosted_room(room, call, attempt).await {
            // The process may have stalled during the call.
            HostReply::Answered(_) if self.may_be_replaced(room).await => HostReply::Interrupted,
            reply => reply,
        }
    }

    /// After a stall, a room of this node counts only if all other nodes confirm that they do not host it.
    async fn may_be_replaced(&self, room: &RoomName) -> bool {
        let me = &self.node.me;
        self.stalls.beat(clock::now())
            && !self.survey(Some(room)).await.is_some_and(|survey| survey.has_no_other_host(room, me))
    }

    async fn ask_hosted_room(&self, room: &RoomName, call: RoomCall, attempt: Attempt) -> HostReply {
        let actor = match self.hosted_room(room, attempt.epoch.clone()).await {
            Ok(actor) => actor,
            Err(RetryReason::Moved(Located { host, epoch })) => return HostReply::Moved { host, epoch },
            Err(_) => return HostReply::NotHere,
        };

        // Subrooms close first, so that they revoke their participants' tokens and report their departure before the room's end.
        let of_subrooms = match call {
            RoomCall::Quality => self.quality_of_subrooms(&actor, &attempt).await,
            RoomCall::Delete | RoomCall::Close => self.call_subrooms(&actor, &call, &attempt).await,
            _ => Some(Vec::new()),
        };
        let Some(of_subrooms) = of_subrooms else { return HostReply::NotHere };

        match &call {
            RoomCall::Quality => {
                let Some(mut quality) = self.local_room_quality(room).await else { return HostReply::NotHere };
                for answer in of_subrooms {
                    if let RoomAnswer::Quality(more) = answer {
                        quality.extend(more);
                    }
                }
                return HostReply::Answered(RoomAnswer::Quality(quality));
            }
            RoomCall::RemoveParticipant { .. }
            | RoomCall::Delete
            | RoomCall::Close
            | RoomCall::MoveParticipant { .. } => {
                if let Some(reply) = self.apply_revocations(&actor, &room.public(), &call).await {
                    return reply;
                }
            }
            RoomCall::Reserve { identity, .. } => self.expect_join(room, identity),
            _ => {}
        }

        let limit = REQUEST_WAIT_MAX + call.duration();
        let perform = |reply| RoomMessage::Call { attempt: attempt.clone(), call: call.clone(), reply };
        match ask_within(&actor, limit, perform).await {
            Some(HostReply::Answered(RoomAnswer::Delegated(subroom))) => self.delegate(&subroom, call, &attempt).await,
            Some(reply @ HostReply::Answered(_)) if matches!(call, RoomCall::Delete | RoomCall::Close) => {
                let _ = timeout(UNREGISTER_TIMEOUT, self.await_unregistered(room, &actor)).await;
                reply
            }
            reply => reply.unwrap_or(HostReply::Interrupted),
        }
    }

    /// Waits until the directory node has forgotten a closed room, which it would start again if this node died.
    async fn await_unregistered(&self, room: &RoomName, closed: &ActorRef<RoomMessage>) {
        let is_reopened = || self.local().served().get(room).is_some_and(|actor| actor.get_id() != closed.get_id());
        while !is_reopened()
            && self.locate_room(room, RoomHints::default(), false, None).await.is_ok_and(|it| it.host == self.node.me)
        {
            sleep(UNREGISTER_POLL_INTERVAL).await;
        }
    }

    /// Revokes the tokens of participants before a call removes them, so that they cannot return with them. Refuses a move to a room in
    /// which the participant's token is revoked. Returns the reply if the call must not reach the room.
    async fn apply_revocations(
        &self,
        actor: &ActorRef<RoomMessage>,
        room: &RoomName,
        call: &RoomCall,
    ) -> Option<HostReply> {
        let identity = match call {
            RoomCall::RemoveParticipant { identity } | RoomCall::MoveParticipant { identity, .. } => {
                Some(identity.clone())
            }
            _ => None,
        };
        let Some(mut tokens) = ask(actor, |reply| RoomMessage::Tokens { identity, reply }).await else {
            return Some(HostReply::NotHere);
        };

        if let RoomCall::MoveParticipant { room: destination, .. } = call {
            let (_, mut claims) = tokens.pop()?;
            claims.video.room = destination.read::<lk::Room>().ok()?.name.into();
            let refusal = RoomAnswer::Refused(CallRefusal::TokenRevoked);
            return self.revocations().refuses(&claims).then_some(HostReply::Answered(refusal));
        }

        let now_ms = clock::calendar().unix_ms;
        let now_s = now_ms / 1_000;
        let mut revocations = Vec::new();
        if matches!(call, RoomCall::Delete | RoomCall::Close) {
            revocations.extend(end_of_meeting(room, tokens.iter().map(|(_, claims)| claims), now_ms));
        }

        if !matches!(call, RoomCall::Close) {
            let of_all = matches!(call, RoomCall::Delete).then(|| Revocation::of_all(room, now_s));
            tokens.retain(|(_, claims)| of_all.as_ref().is_none_or(|all| !all.refuses(claims)));
            let of_sessions = tokens.iter().map(|(identity, claims)| {
                Revocation::of_session(room, ParticipantIdentity::from_ref(identity), claims, now_s)
            });
            revocations.extend(of_sessions.chain(of_all));
        }

        if !revocations.is_empty() {
            self.revocations().revoke(revocations).await;
        }
        None
    }
}

/// The revocation that ends the roles in a closing room, if people have joined it from the meeting page. A breakout room closes while
/// its meeting goes on.
fn end_of_meeting<'a>(room: &RoomName, tokens: impl Iterator<Item = &'a Claims>, now_ms: i64) -> Option<Revocation> {
    if main_room(room).is_some() {
        return None;
    }
    // The node that issued a token may have a fast clock.
    let newest_ms = tokens.filter(|claims| claims.video.meeting_page).map(Claims::issue_time_ms).max()?;
    Some(Revocation::of_meeting(room, now_ms.max(newest_ms)))
}
