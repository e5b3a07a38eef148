//! A participant's signal channel inside the node, in place of a WebSocket.

use crate::rooms::Rooms;
use starling_protocol::join::{Dialect, JoinParameters};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::signal_response::Message as Response;
use starling_protocol::token::Claims;
use starling_room_logic::{Join, JoinError};
use starling_rooms::{Session, SessionOutput};
use std::net::SocketAddr;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// A signal channel that follows its room to other hosts. Dropping it leaves the participant in the room, for a resume.
#[derive(Debug)]
pub struct LocalSession {
    rooms: Rooms,
    runtime: Handle,
    session: Session,
    /// Attaches the session at its next host. It is a task, because a second attempt would be refused.
    successor: Option<JoinHandle<Option<Session>>>,
}

impl LocalSession {
    /// The join of a client with one peer connection.
    #[must_use]
    pub fn join_of(claims: Claims, remote: SocketAddr, request: lk::JoinRequest) -> Join {
        let mut parameters = JoinParameters::from_request(Dialect::SinglePeer, request);
        parameters.client.address = remote.ip().to_string();
        Join { claims, parameters, remote, rejoins: false, routing: Default::default() }
    }

    /// Joins or resumes.
    ///
    /// # Errors
    /// [`JoinError`] if the room refuses the participant or does not answer.
    pub async fn open(rooms: &Rooms, join: Join) -> Result<Self, JoinError> {
        let session = rooms.join(join).await?;
        Ok(Self { rooms: rooms.clone(), runtime: Handle::current(), session, successor: None })
    }

    /// The response to the join or resume.
    #[must_use]
    pub fn first(&self) -> Option<Response> {
        self.session.first.message()
    }

    /// Sends a request. If the channel has closed, [`Self::next`] reports that.
    pub fn send(&self, request: Request) {
        let _ = self.session.requests.send(lk::SignalRequest { message: Some(request) });
    }

    /// The next message of the room; `None` once the channel has closed. The future may be dropped at any time.
    pub async fn next(&mut self) -> Option<Response> {
        loop {
            if let Some(successor) = &mut self.successor {
                let session = successor.await.ok().flatten();
                self.successor = None;
                self.session = session?;
            }

            match self.session.responses.recv().await? {
                SessionOutput::Signal(response) => {
                    if let Some(message) = response.message() {
                        return Some(message);
                    }
                }
                SessionOutput::HandedOver(successor) => {
                    let rooms = self.rooms.clone();
                    self.successor = Some(self.runtime.spawn(async move { rooms.follow_session(&successor).await }));
                }
                SessionOutput::Close => return None,
            }
        }
    }
}
