//! LiveKit signal connection of a client: protobuf messages over one WebSocket.

mod error;
mod websocket;

pub use error::SignalError;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE;
use prost::Message as _;
use starling_protocol::livekit::{self as proto, signal_request, signal_response};
use std::sync::Arc;
use tokio_rustls::rustls::ClientConfig;
use websocket::WebSocket;

/// LiveKit protocol version on `/rtc`.
const PROTOCOL: u32 = 16;
/// First bytes of the responses that list participants: the protobuf keys of `join`, `update`, `speakers_changed` and
/// `connection_quality`.
const JOIN: u8 = 1 << 3 | 2;
const UPDATE: u8 = 5 << 3 | 2;
const SPEAKERS: u8 = 10 << 3 | 2;
const QUALITY: u8 = 12 << 3 | 2;

/// Which lists of participants a connection decodes. Thousands of clients that decode all would need more CPU than their server.
#[derive(Clone, Copy, Debug, Default)]
pub enum Rosters {
    /// All lists.
    #[default]
    All,
    /// All but participant updates of more bytes.
    UpTo(usize),
    /// No list: the join response has no other participants, and updates are discarded.
    None,
}

/// A `SignalResponse` with the fields of a join response that are not about other participants.
#[derive(prost::Message)]
struct JoinWithoutRoster {
    #[prost(message, required, tag = "1")]
    join: OwnPart,
}

#[derive(prost::Message)]
struct OwnPart {
    #[prost(message, optional, tag = "1")]
    room: Option<proto::Room>,
    #[prost(message, optional, tag = "2")]
    participant: Option<proto::ParticipantInfo>,
    #[prost(int32, tag = "10")]
    ping_timeout: i32,
    #[prost(int32, tag = "11")]
    ping_interval: i32,
}

impl Rosters {
    fn decode(self, message: &[u8]) -> Result<Option<signal_response::Message>, prost::DecodeError> {
        Ok(match (self, message) {
            (Self::None, [UPDATE | SPEAKERS | QUALITY, ..]) => None,
            (Self::UpTo(bytes), [UPDATE, ..]) if message.len() > bytes => None,
            (Self::None, [JOIN, ..]) => {
                let OwnPart { room, participant, ping_timeout, ping_interval } =
                    JoinWithoutRoster::decode(message)?.join;
                let join = proto::JoinResponse { room, participant, ping_timeout, ping_interval, ..Default::default() };
                Some(signal_response::Message::Join(join))
            }
            _ => proto::SignalResponse::decode(message)?.message,
        })
    }
}

/// Opens signal connections.
#[derive(Clone, Debug, Default)]
pub struct Dialer {
    /// TLS for `wss://` and `https://`.
    pub tls: Option<Arc<ClientConfig>>,
    /// The lists of participants to decode.
    pub rosters: Rosters,
}

impl Dialer {
    /// Opens a WebSocket for one peer connection (`/rtc/v1`), to join or to resume.
    ///
    /// # Errors
    /// [`SignalError`] if the node refuses.
    pub async fn open(
        &self,
        url: &str,
        token: &str,
        request: &proto::JoinRequest,
    ) -> Result<SignalConnection, SignalError> {
        let wrapped = proto::WrappedJoinRequest { join_request: request.encode_to_vec(), ..Default::default() };
        let request = URL_SAFE.encode(wrapped.encode_to_vec());
        self.connect(url, &format!("/rtc/v1?access_token={token}&join_request={request}")).await
    }

    /// Opens a WebSocket for two peer connections (`/rtc`), and waits for the join response.
    ///
    /// # Errors
    /// [`SignalError`] if the node refuses or sends another message first.
    pub async fn join_with_two_peers(&self, url: &str, token: &str) -> Result<SignalConnection, SignalError> {
        let path = format!("/rtc?access_token={token}&auto_subscribe=1&sdk=rust&protocol={PROTOCOL}&version=0.1.0");
        let mut connection = self.connect(url, &path).await?;
        match connection.receive().await? {
            signal_response::Message::Join(_) => Ok(connection),
            _ => Err(SignalError::Unexpected { expected: "a join response first" }),
        }
    }

    async fn connect(&self, url: &str, path: &str) -> Result<SignalConnection, SignalError> {
        let address = format!("{}{path}", url.trim_end_matches('/'));
        Ok(SignalConnection { socket: WebSocket::connect(&address, self.tls.as_ref()).await?, rosters: self.rosters })
    }
}

/// Signal connection.
#[derive(Debug)]
pub struct SignalConnection {
    socket: WebSocket,
    rosters: Rosters,
}

impl SignalConnection {
    /// Sends one request.
    ///
    /// # Errors
    /// [`SignalError::Socket`] if the connection is closed.
    pub async fn send(&mut self, message: signal_request::Message) -> Result<(), SignalError> {
        self.socket.queue(proto::SignalRequest { message: Some(message) }.encode_to_vec());
        self.socket.flush().await
    }

    /// Waits for the next response. Cancel safe.
    ///
    /// # Errors
    /// [`SignalError`] if the connection ends.
    pub async fn receive(&mut self) -> Result<signal_response::Message, SignalError> {
        loop {
            if let Some(message) = self.rosters.decode(&self.socket.receive().await?)? {
                return Ok(message);
            }
        }
    }

    /// Sends a leave request and closes the WebSocket.
    ///
    /// # Errors
    /// [`SignalError::Socket`] if the connection is closed already.
    pub async fn leave(mut self) -> Result<(), SignalError> {
        self.send(signal_request::Message::Leave(proto::LeaveRequest::default())).await?;
        self.socket.close().await
    }
}

/// Candidate line of a trickled candidate.
#[must_use]
pub fn candidate_of(trickle: &proto::TrickleRequest) -> Option<String> {
    let init: serde_json::Value = serde_json::from_str(&trickle.candidate_init).ok()?;
    init["candidate"].as_str().filter(|candidate| !candidate.is_empty()).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use signal_response::Message as Response;

    #[test]
    fn without_rosters_a_join_response_keeps_only_the_own_participant() {
        let info = |sid: &str| proto::ParticipantInfo { sid: sid.into(), ..Default::default() };
        let decode = |message| Rosters::None.decode(&proto::SignalResponse { message: Some(message) }.encode_to_vec());
        let own = proto::JoinResponse {
            participant: Some(info("PA_1")),
            ping_timeout: 15,
            ping_interval: 5,
            ..Default::default()
        };

        let whole = proto::JoinResponse { other_participants: vec![info("PA_2")], ..own.clone() };
        assert_eq!(decode(Response::Join(whole)), Ok(Some(Response::Join(own))));
        assert_eq!(decode(Response::Update(proto::ParticipantUpdate { participants: vec![info("PA_2")] })), Ok(None));
        assert_eq!(decode(Response::Pong(7)), Ok(Some(Response::Pong(7))));
    }
}
