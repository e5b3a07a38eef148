//! Failover of clients with a WebSocket at this node and a room on a host that is lost. If the standby continues their
//! WebRTC connections from a checkpoint, only the WebSocket has to be attached to the session there.

use crate::relay::signal_node::RELAY_OPEN_TIMEOUT;
use crate::relay::wire::FindSuccessor;
use crate::relay::{Client, ResumeReason};
use crate::rooms::Rooms;
use starling_cluster::member::MemberId;
use starling_protocol::RoomName;
use starling_rooms::{SessionOutput, SuccessorAnswer};
use starling_runtime::clock;
use starling_runtime::node_calls::call_any_node;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time limit for finding the session at a new host; then the client resumes.
pub(crate) const SUCCESSOR_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Interval between two attempts to find the session.
pub(crate) const SUCCESSOR_RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Attaches each client to its session at the room's new host, or makes it resume.
pub(super) fn fail_over(rooms: &Rooms, lost: &MemberId, clients: Vec<Client>, reason: ResumeReason) {
    let mut by_room = BTreeMap::<RoomName, Vec<Client>>::new();
    for client in clients {
        by_room.entry(client.room.clone()).or_default().push(client);
    }

    for clients in by_room.into_values() {
        let rooms = rooms.clone();
        let lost = lost.clone();
        tokio::spawn(async move {
            let deadline = clock::now() + SUCCESSOR_TIMEOUT;
            // One client asks for all until the room runs again. Many would slow down the node that restores it.
            let mut host = None;
            if let Some(first) = clients.first() {
                await_session(&rooms, &lost, first, &mut host, deadline).await;
            }

            for client in clients {
                let rooms = rooms.clone();
                let lost = lost.clone();
                let mut host = host.clone();
                tokio::spawn(async move {
                    let answer = await_session(&rooms, &lost, &client, &mut host, deadline).await;
                    continue_client(&client, answer, reason);
                });
            }
        });
    }
}

fn continue_client(client: &Client, answer: SuccessorAnswer, reason: ResumeReason) {
    let why = match answer {
        SuccessorAnswer::Here(successor) => {
            metrics::counter!("starling_relay_sessions_followed_total").increment(1);
            // If the WebSocket's queue is full, the WebSocket closes once the queue is empty, and the client resumes.
            let _ = client.output.try_send(SessionOutput::HandedOver(successor));
            return;
        }
        SuccessorAnswer::Wait => "no other node took over the room in time",
        SuccessorAnswer::Nowhere => "its connections have no usable checkpoint",
    };
    tracing::info!(room = %client.room, sid = %client.sid, why, "a client whose host is lost has to resume");
    client.resume(reason);
}

/// Asks for the client's session until the answer is final or the time is over. `host` is asked first, and is the node that gave the
/// final answer afterwards.
async fn await_session(
    rooms: &Rooms,
    lost: &MemberId,
    client: &Client,
    host: &mut Option<MemberId>,
    deadline: Instant,
) -> SuccessorAnswer {
    while host.is_some() || clock::now() < deadline {
        if host.is_none() {
            *host = rooms.locate_without(&client.room, lost).await.map(|located| located.host);
        }

        let request = FindSuccessor { room: client.room.clone(), sid: client.sid.clone() };
        let answer = match host {
            None => SuccessorAnswer::Wait,
            // Only the link is lost; the host still has the room.
            Some(host) if host == lost => SuccessorAnswer::Nowhere,
            Some(host) => {
                let answer = call_any_node(&*rooms.relay.cluster, rooms, host, request, RELAY_OPEN_TIMEOUT).await;
                answer.unwrap_or(SuccessorAnswer::Wait)
            }
        };
        if !matches!(answer, SuccessorAnswer::Wait) {
            return answer;
        }

        *host = None;
        tokio::time::sleep(SUCCESSOR_RETRY_INTERVAL).await;
    }

    SuccessorAnswer::Wait
}
