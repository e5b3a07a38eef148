//! Interface of a signalling session for the WebSocket side: bounded queues of requests and responses.

use crate::participant::message::ParticipantMessage;
use ractor::ActorRef;
use serde::{Deserialize, Serialize};
use starling_cluster::View;
use starling_cluster::member::{LinkState, MemberId};
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_protocol::response::EncodedResponse;
use starling_room_logic::{Ticket, refused_resume};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::{mpsc, watch};

/// Answer to a signal node that asks where a session continues after its host failed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SuccessorAnswer {
    /// The session continues at the answering node, with its WebRTC connections.
    Here(Box<Successor>),
    /// The room has no new host yet: ask again.
    Wait,
    /// The session cannot continue; the client has to resume.
    Nowhere,
}

/// Requests of one session that may wait for its actor. Beyond the limit, [`SessionInput::send`] returns an error and the
/// WebSocket closes. No SDK sends this many requests before the first is handled.
pub const SESSION_REQUESTS_MAX: usize = 512;
/// Responses that may wait for a slow WebSocket. Beyond the limit, it is closed and the SDK resumes.
pub const SESSION_RESPONSES_MAX: usize = 1_024;

/// An accepted join or resume, or the `leave` that refuses a resume.
#[derive(Debug)]
pub struct Session {
    /// First message: `join`, `reconnect` or `leave`. No other message follows a `leave`.
    pub first: EncodedResponse,
    /// Queue for the client's requests.
    pub requests: SessionInput,
    /// Messages to the client. The channel closes when the session ends or is resumed with another WebSocket.
    pub responses: mpsc::Receiver<SessionOutput>,
}

/// A room's answer to a join or resume that it does not refuse.
#[derive(Debug)]
pub enum Opened {
    /// The session runs in the room.
    Session(Session),
    /// The client belongs in one of the room's subrooms.
    Subroom(Ticket),
}

impl Session {
    /// A session that only asks the client to join again, because it cannot be resumed.
    #[must_use]
    pub fn refused_resume() -> Self {
        Self { first: refused_resume(), requests: SessionInput::ended(), responses: mpsc::channel(1).1 }
    }
}

/// The place where a session continues, for the node with the client's WebSocket. The host is a new one after a migration
/// or a host failure, and the same one while the WebSocket's node restarts.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Successor {
    /// Host of the session.
    pub host: MemberId,
    /// Name of the room.
    pub room: RoomName,
    /// Sid of the participant.
    pub sid: String,
    /// Proves to the host that the WebSocket belongs to the session.
    pub ticket: u64,
    /// Number of this WebSocket's requests that were handled. Later ones have to be sent to `host` again.
    pub taken: u64,
}

/// Output for the WebSocket.
#[derive(Clone, Debug, PartialEq)]
pub enum SessionOutput {
    /// Send this message.
    Signal(EncodedResponse),
    /// The session waits for its WebSocket at this successor. No output follows.
    HandedOver(Box<Successor>),
    /// Close the WebSocket with code 1000.
    Close,
}

/// A request was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SessionError {
    /// The client sends requests faster than its session handles them.
    #[error("{SESSION_REQUESTS_MAX} signal requests are waiting")]
    Busy,
    /// The session has ended.
    #[error("session has ended")]
    Ended,
}

/// Queue from a client to its participant actor, on this or another node. Dropping it reports the WebSocket as closed.
#[derive(Debug)]
pub struct SessionInput(Route);

#[derive(Debug)]
enum Route {
    /// The participant is on this node.
    Here { actor: ActorRef<ParticipantMessage>, websocket: u64, waiting: Arc<AtomicUsize> },
    /// The participant is on another node. Requests wait for the link.
    Relayed {
        /// Boxed, because a queue reserves space for 32 of them.
        requests: mpsc::Sender<Box<lk::SignalRequest>>,
        /// The host of a subroom, and the view with its link.
        subroom_host: Option<(MemberId, watch::Receiver<Arc<View>>)>,
    },
    /// The session was refused.
    Ended,
}

impl SessionInput {
    /// Input for a participant on this node. `websocket` is the number of the WebSocket.
    pub fn new(actor: ActorRef<ParticipantMessage>, websocket: u64) -> Self {
        Self(Route::Here { actor, websocket, waiting: Arc::default() })
    }

    /// Input for a participant on another node, which is named if the participant is in a subroom.
    pub fn relayed(
        requests: mpsc::Sender<Box<lk::SignalRequest>>,
        subroom_host: Option<(MemberId, watch::Receiver<Arc<View>>)>,
    ) -> Self {
        Self(Route::Relayed { requests, subroom_host })
    }

    /// Whether the signal node may answer a ping itself. It does for subrooms while it hears their host: relaying the pings of a large
    /// room would cost more than the rest of its signalling.
    pub fn is_answered_locally(&self) -> bool {
        let Route::Relayed { requests, subroom_host: Some((host, view)) } = &self.0 else { return false };
        !requests.is_closed() && view.borrow().alive(host).is_some_and(|host| host.link == LinkState::Up)
    }

    /// Whether the participant is on this node.
    pub fn is_on_this_node(&self) -> bool {
        matches!(self.0, Route::Here { .. })
    }

    /// Input of a refused session.
    pub fn ended() -> Self {
        Self(Route::Ended)
    }

    /// Whether the session was refused.
    pub fn is_over(&self) -> bool {
        matches!(self.0, Route::Ended)
    }

    /// Sends one request to the participant.
    ///
    /// # Errors
    /// [`SessionError`] if too many requests wait or the session has ended.
    pub fn send(&self, request: lk::SignalRequest) -> Result<(), SessionError> {
        match &self.0 {
            Route::Here { actor, websocket, waiting } => {
                let admission = Admission::take(waiting, SESSION_REQUESTS_MAX).ok_or(SessionError::Busy)?;
                let message =
                    ParticipantMessage::Request { websocket: *websocket, request: Box::new(request), admission };
                actor.cast(message).map_err(|_| SessionError::Ended)
            }
            Route::Relayed { requests, .. } => requests.try_send(Box::new(request)).map_err(|error| match error {
                mpsc::error::TrySendError::Full(_) => SessionError::Busy,
                mpsc::error::TrySendError::Closed(_) => SessionError::Ended,
            }),
            Route::Ended => Err(SessionError::Ended),
        }
    }

    /// Detaches the WebSocket, because its node restarts. The participant sends [`SessionOutput::HandedOver`], and waits
    /// for that node's next process.
    pub fn detach(&self) {
        if let Route::Here { actor, websocket, .. } = &self.0 {
            // If the participant has ended, so has the session.
            let _ = actor.cast(ParticipantMessage::DetachWebSocket { websocket: *websocket });
        }
    }
}

impl Drop for SessionInput {
    fn drop(&mut self) {
        if let Route::Here { actor, websocket, .. } = &self.0 {
            let _ = actor.cast(ParticipantMessage::WebSocketClosed { websocket: *websocket });
        }
    }
}

/// One place in a bounded queue in front of a mailbox. Dropping it frees the place.
#[derive(Debug)]
pub struct Admission(Arc<AtomicUsize>);

impl Admission {
    /// Takes a place. Returns `None` if all `limit` places are taken.
    pub fn take(places: &Arc<AtomicUsize>, limit: usize) -> Option<Self> {
        if places.fetch_add(1, Ordering::AcqRel) >= limit {
            places.fetch_sub(1, Ordering::AcqRel);
            return None;
        }
        Some(Self(Arc::clone(places)))
    }
}

impl Drop for Admission {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}
