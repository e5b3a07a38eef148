//! A participant's signal channel inside the node, in place of a WebSocket. It carries the messages of the client of an RTMP sender, or the
//! offer of a WHIP or WHEP peer.

use crate::error::IngressError;
use crate::running::End;
use crate::service::Ingress;
use starling_node::{LocalSession, ParticipantKey, StreamGuard};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::signal_response::Message as Response;
use starling_protocol::token::Claims;
use starling_room_logic::WHIP_CLIENT;
use starling_runtime::calls::Unavailable;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// The version of LiveKit's protocol with one peer connection.
const PROTOCOL: i32 = 17;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// The end of a session.
#[derive(Clone, Debug)]
pub(crate) struct Ended {
    pub(crate) reason: lk::DisconnectReason,
    /// Whether another join is expected to work.
    pub(crate) may_return: bool,
    pub(crate) may_resume: bool,
}

impl From<Ended> for End {
    fn from(ended: Ended) -> Self {
        use lk::DisconnectReason as Reason;
        match ended.reason {
            Reason::DuplicateIdentity | Reason::ParticipantRemoved | Reason::RoomDeleted | Reason::RoomClosed => {
                Self::Stopped(ended.to_string())
            }
            _ => Self::Failed(ended.to_string()),
        }
    }
}

impl std::fmt::Display for Ended {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        use lk::DisconnectReason as Reason;

        formatter.write_str(match self.reason {
            Reason::DuplicateIdentity => "another participant has joined with the same identity",
            Reason::ParticipantRemoved => "the participant was removed from the room",
            Reason::RoomDeleted | Reason::RoomClosed => "the room was closed",
            Reason::JoinFailure => "the sender has not reached the media port of the room's host",
            Reason::ConnectionTimeout => "the connection was closed or has timed out",
            Reason::MediaFailure => "the DTLS handshake or the media connection has failed",
            _ => "a node that carried the stream has stopped",
        })
    }
}

#[derive(Debug)]
pub(crate) struct Signalling {
    service: Arc<Ingress>,
    participant: ParticipantKey,
    remote: SocketAddr,
    session: LocalSession,
    pub(crate) joined: lk::JoinResponse,
    offers: u32,
    _stream: StreamGuard,
}

impl Signalling {
    /// Joins for a WHIP or WHEP peer, which cannot switch to the address of another host.
    pub(crate) async fn join_for_peer(
        service: &Arc<Ingress>,
        claims: Claims,
        remote: SocketAddr,
    ) -> Result<Self, IngressError> {
        let client = lk::ClientInfo { other_sdks: WHIP_CLIENT.into(), protocol: PROTOCOL, ..Default::default() };
        let request = lk::JoinRequest {
            client_info: Some(client),
            connection_settings: Some(Default::default()),
            ..Default::default()
        };
        Self::join(service, claims, remote, request).await
    }

    pub(crate) async fn join(
        service: &Arc<Ingress>,
        claims: Claims,
        remote: SocketAddr,
        request: lk::JoinRequest,
    ) -> Result<Self, IngressError> {
        let participant = (claims.video.room.clone(), claims.sub.clone());
        let session = LocalSession::open(&service.rooms, LocalSession::join_of(claims, remote, request)).await?;
        let Some(Response::Join(joined)) = session.first() else {
            return Err(Unavailable::new("the room is moving").into());
        };

        service.sessions.lock().push(participant.clone());
        Ok(Self {
            service: Arc::clone(service),
            participant,
            remote,
            session,
            joined,
            offers: 0,
            _stream: service.rooms.count_stream(),
        })
    }

    /// Replaces the channel, and returns its first message.
    pub(crate) async fn resume(&mut self, claims: Claims, request: lk::JoinRequest) -> Option<Response> {
        self.session =
            LocalSession::open(&self.service.rooms, LocalSession::join_of(claims, self.remote, request)).await.ok()?;
        self.session.first()
    }

    /// If the session has ended, [`Self::next`] says so.
    pub(crate) fn send(&self, request: Request) {
        self.session.send(request);
    }

    /// The next message of the room. The future may be dropped at any time.
    pub(crate) async fn next(&mut self) -> Result<Response, Ended> {
        match self.session.next().await {
            Some(Response::Leave(leave)) => {
                let may_return =
                    leave.action() != Action::Disconnect || leave.reason() == lk::DisconnectReason::ServerShutdown;
                Err(Ended { reason: leave.reason(), may_return, may_resume: leave.action() == Action::Resume })
            }
            Some(message) => Ok(message),
            None => Err(Ended { reason: lk::DisconnectReason::Migration, may_return: true, may_resume: true }),
        }
    }

    /// Skips all messages until the session ends.
    pub(crate) async fn ended(&mut self) -> Ended {
        loop {
            if let Err(ended) = self.next().await {
                return ended;
            }
        }
    }

    /// Announces tracks, sends an offer, and returns the answer.
    pub(crate) async fn negotiate(
        &mut self,
        tracks: Vec<lk::AddTrackRequest>,
        sdp: &str,
    ) -> Result<lk::SessionDescription, IngressError> {
        tracks.into_iter().for_each(|track| self.send(Request::AddTrack(track)));
        self.offers += 1;
        self.send(Request::Offer(lk::SessionDescription {
            r#type: "offer".into(),
            sdp: sdp.into(),
            id: self.offers,
            ..Default::default()
        }));
        self.answer(|_| {}).await
    }

    /// Waits for the answer to an offer. `seen` gets it, and each message before it.
    pub(crate) async fn answer(
        &mut self,
        mut seen: impl FnMut(&Response),
    ) -> Result<lk::SessionDescription, IngressError> {
        let answered = async {
            loop {
                match self.next().await.inspect(&mut seen).map_err(|ended| Unavailable::new(ended.to_string()))? {
                    Response::Answer(answer) => return Ok(answer),
                    Response::RequestResponse(refusal) if refusal.reason != 0 => {
                        return Err(IngressError::NotReady(format!("the room refuses a track: {}", refusal.message)));
                    }
                    _ => {}
                }
            }
        };

        tokio::time::timeout(ANSWER_TIMEOUT, answered)
            .await
            .map_err(|_| Unavailable::new("the room does not answer the offer"))?
    }

    /// The session's own participant, if the message has news of it.
    pub(crate) fn own<'a>(&self, message: &'a Response) -> Option<&'a lk::ParticipantInfo> {
        let (Response::Update(update), Some(own)) = (message, &self.joined.participant) else { return None };
        update.participants.iter().find(|participant| participant.sid == own.sid)
    }

    pub(crate) fn room_sid(&self) -> String {
        self.joined.room.as_ref().map(|room| room.sid.clone()).unwrap_or_default()
    }
}

impl Drop for Signalling {
    fn drop(&mut self) {
        self.send(Request::Leave(lk::LeaveRequest::default()));
        let mut sessions = self.service.sessions.lock();
        if let Some(index) = sessions.iter().position(|known| *known == self.participant) {
            sessions.swap_remove(index);
        }
    }
}
