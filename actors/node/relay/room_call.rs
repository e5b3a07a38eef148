//! One attempt to deliver a call of the server API to a room on another node.

use crate::relay::Relay;
use crate::relay::silent_hosts::{SILENCE_REPORT_DELAY, silent_link_delay};
use crate::relay::wire::CallRoom;
use starling_cluster::View;
use starling_cluster::member::{LinkState, MemberId};
use starling_cluster::messaging::CallError;
use starling_protocol::RoomName;
use starling_room_logic::{Attempt, CallEvent, RoomCall};
use starling_runtime::calls::REQUEST_WAIT_MAX;
use starling_runtime::node_calls::call_node;
use std::sync::Arc;
use tokio::time::timeout;

/// Sends a call, and waits for the reply as long as the link to the host works.
///
/// # Errors
/// [`CallError`] if another attempt would fail in the same way.
pub(crate) async fn send_attempt(
    relay: &Relay,
    host: &MemberId,
    room: &RoomName,
    call: RoomCall,
    attempt: Attempt,
) -> Result<CallEvent, CallError> {
    let limit = REQUEST_WAIT_MAX + call.duration();
    let request = CallRoom { room: room.to_owned(), call, attempt };
    let reply = tokio::select! {
        biased;
        reply = call_node(&*relay.cluster, host, &request, limit) => reply,
        () = silence(relay, host) => return Ok(CallEvent::Unreachable { was_sent: true }),
    };

    match reply {
        Ok(reply) => Ok(CallEvent::Replied(reply)),
        Err(CallError::Busy(_)) => Ok(CallEvent::Congested),
        Err(CallError::Unreachable { was_sent, .. }) => Ok(CallEvent::Unreachable { was_sent }),
        Err(CallError::TimedOut { .. }) => Ok(CallEvent::Unreachable { was_sent: true }),
        Err(error @ (CallError::TooLarge { .. } | CallError::Unsupported { .. })) => Err(error),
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
