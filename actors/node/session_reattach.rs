//! Reattachment of WebSockets to sessions that continue elsewhere: the room has moved to another node, or the node with
//! the WebSocket has started a new process.

use crate::joins::OpenError;
use crate::relay::{self, RetryReason};
use crate::rooms::Rooms;
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use starling_rooms::{CheckpointStep, RoomMessage, Session, Successor, SuccessorAnswer};
use starling_runtime::calls::ask_within;
use starling_runtime::clock;
use std::time::Duration;

/// Time limit for finding a session at its new host; then the client resumes.
pub(crate) const ATTACH_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Time in which a new process tries to reach the sessions of the WebSockets that it has taken over; then their clients
/// resume. The hosts keep detached sessions for 15 s
/// ([`DETACHED_MAX`](starling_rooms::DETACHED_MAX)).
pub(crate) const REATTACH_TIMEOUT: Duration = Duration::from_secs(12);
/// Pause between two of these attempts.
pub(crate) const REATTACH_RETRY_INTERVAL: Duration = Duration::from_millis(50);

impl Rooms {
    /// Continues a session whose room has moved to another node; `None` if the client has to resume.
    pub async fn follow_session(&self, successor: &Successor) -> Option<Session> {
        if successor.host != self.node.me {
            let attached = relay::attach_remote(&self.relay, successor);
            return tokio::time::timeout(ATTACH_TIMEOUT, attached).await.ok()?.ok();
        }
        self.attach_websocket(&successor.room, &successor.sid, successor.ticket, self.node.me.node_id.clone()).await
    }

    /// Asks the hosts of all sessions with a WebSocket at this node to detach them. Each session answers with
    /// [`SessionOutput::HandedOver`](starling_rooms::SessionOutput::HandedOver); the node's next process continues it
    /// with [`Rooms::reattach_session`].
    pub fn detach_websockets(&self) {
        self.relay.detach_clients();
    }

    /// Continues a session that the node's previous process has detached. Waits until its host can be reached; `None`
    /// if the client has to resume.
    pub async fn reattach_session(&self, successor: &Successor) -> Option<Session> {
        let deadline = clock::now() + REATTACH_TIMEOUT;
        loop {
            match relay::attach_remote(&self.relay, successor).await {
                Ok(session) => return Some(session),
                Err(OpenError::Retry(RetryReason::Unreachable | RetryReason::Congested)) if clock::now() < deadline => {
                    tokio::time::sleep(REATTACH_RETRY_INTERVAL).await;
                }
                Err(why) => {
                    tracing::info!(room = %successor.room, sid = %successor.sid, ?why, "cannot reattach the session");
                    return None;
                }
            }
        }
    }

    /// Attaches a WebSocket at `signal_node` to a migrated or detached session of this node.
    pub async fn attach_websocket(
        &self,
        room: &RoomName,
        sid: &str,
        ticket: u64,
        signal_node: NodeId,
    ) -> Option<Session> {
        let room = self.local().served().get(room).map(|entry| entry.clone())?;
        let sid = sid.to_owned();
        ask_within(&room, ATTACH_TIMEOUT, |reply| RoomMessage::AttachWebSocket { sid, ticket, signal_node, reply })
            .await
            .flatten()
    }

    /// Finds the session of a client whose host is lost, if it continues at this node.
    pub async fn find_successor(&self, room: &RoomName, sid: String) -> SuccessorAnswer {
        let Some(room) = self.local().served().get(room).map(|entry| entry.clone()) else {
            return SuccessorAnswer::Wait;
        };
        let message = |reply| RoomMessage::Checkpoint(CheckpointStep::Successor { sid, reply });
        ask_within(&room, ATTACH_TIMEOUT, message).await.unwrap_or(SuccessorAnswer::Nowhere)
    }
}
