//! One attempt to deliver a call of the server API to a room on another node.

use crate::relay::silent_hosts::{SILENCE_REPORT_DELAY, silent_link_delay};
use crate::relay::wire::Call;
use crate::relay::{Relay, wire};
use starling_cluster::View;
use starling_cluster::member::{LinkState, MemberId};
use starling_cluster::messaging::{CallError, CastError};
use starling_meeting::{MeetingError, Reply};
use starling_protocol::RoomName;
use starling_room_logic::{Attempt, CallEvent, RoomAnswer, RoomCall};
use starling_rooms::OVERLOADED;
use starling_runtime::calls::REQUEST_WAIT_MAX;
use starling_runtime::encoding::{decode, encode};
use std::sync::Arc;
use tokio::time::timeout;

/// The words with which the first release refuses all requests of meetings. Later ones answer that they have no such method.
const WITHOUT_MEETINGS: &str = "unknown variant `Meeting`";

/// Sends a call, and waits for the reply as long as the link to the host works.
///
/// # Errors
/// The reason why the host cannot read the call, or this node the reply.
pub(crate) async fn send_attempt(
    relay: &Relay,
    host: &MemberId,
    room: &RoomName,
    call: RoomCall,
    attempt: Attempt,
) -> Result<CallEvent, String> {
    let room = room.to_owned();
    let limit = REQUEST_WAIT_MAX + call.duration();
    let call = match attempt.repeats_after_ms {
        Some(_) if !call.is_idempotent() => Call::RepeatRoom { room, call, attempt },
        _ => Call::Room { room, call, attempt: Some(attempt) },
    };
    let body = encode(&call).map_err(|error| error.to_string())?;

    let reply = tokio::select! {
        biased;
        reply = relay.cluster.call(host, wire::RELAY, body, limit) => reply,
        () = silence(relay, host) => return Ok(CallEvent::Unreachable { was_sent: true }),
    };

    match reply {
        Ok(body) => decode(&body)
            .map(CallEvent::Replied)
            .or_else(|_| decode(&body).map(CallEvent::OlderHostAnswered))
            .map_err(|error| error.to_string()),
        Err(CallError::Cast(CastError::Congested(_))) => Ok(CallEvent::Congested),
        Err(CallError::Unreadable { why, .. }) if why == OVERLOADED => Ok(CallEvent::Congested),
        Err(CallError::Unreadable { why, .. }) if why.contains(WITHOUT_MEETINGS) => {
            let error = MeetingError::UnknownMethod("the room's node is too old for this request".into());
            Ok(CallEvent::OlderHostAnswered(RoomAnswer::Meeting(Reply::refusal(error))))
        }
        Err(CallError::Cast(CastError::NoLink(_))) => Ok(CallEvent::Unreachable { was_sent: false }),
        Err(CallError::Timeout { .. } | CallError::LinkLost(_)) => Ok(CallEvent::Unreachable { was_sent: true }),
        Err(error @ (CallError::Cast(CastError::TooLarge { .. }) | CallError::Unreadable { .. })) => {
            Err(error.to_string())
        }
    }
}

/// Returns once the link to a host has been silent for as long as signal nodes tolerate. A host that is only slow to answer is
/// never reported, so that calls cannot cause a failover.
async fn silence(relay: &Relay, host: &MemberId) {
    let is_up = |view: &Arc<View>| view.alive(host).is_some_and(|member| member.link == LinkState::Up);
    let is_silent = |view: &Arc<View>| view.alive(host).is_some_and(|member| member.link == LinkState::Silent);
    let mut view = relay.cluster.view();
    while view.wait_for(|view| !is_up(view)).await.is_ok() {
        if timeout(SILENCE_REPORT_DELAY, view.wait_for(is_up)).await.is_ok() {
            continue;
        }

        // This node may be the one that is cut off, and would take the room from a working host.
        let rest = silent_link_delay(&view.borrow()).saturating_sub(SILENCE_REPORT_DELAY);
        drop(timeout(rest, view.wait_for(|view| !is_silent(view))).await);
        if !is_up(&view.borrow()) {
            return;
        }
    }
}
