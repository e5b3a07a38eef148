//! LiveKit signal connection of a client: protobuf messages over one WebSocket.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE;
use futures_util::{SinkExt, StreamExt};
use prost::Message as _;
use starling_protocol::livekit::{self as proto, signal_request, signal_response};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error as SocketError, Message};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async_with_config};

/// LiveKit protocol version on `/rtc`.
const PROTOCOL: u32 = 16;
/// First bytes of the responses that list participants: the protobuf keys of `join` (field 1) and `update` (field 5).
const ROSTER_KEYS: [u8; 2] = [1 << 3 | 2, 5 << 3 | 2];

/// Bytes that are read from a WebSocket at once.
const READ_BYTES: usize = 8 << 10;

/// Failure of a signal connection.
#[derive(Debug, thiserror::Error)]
pub enum SignalError {
    /// The node answered with an HTTP status instead of a WebSocket.
    #[error("signal connection refused with status {status}")]
    Refused {
        /// HTTP status.
        status: u16,
        /// The response had a `Retry-After` header.
        has_hint: bool,
    },
    /// The WebSocket failed.
    #[error("signal connection failed")]
    Socket(#[source] Box<SocketError>),
    /// A message is not a valid `SignalResponse`.
    #[error("cannot decode the signal message")]
    Frame(#[from] prost::DecodeError),
    /// The node closed the connection.
    #[error("signal connection is closed")]
    Closed,
    /// The node sent another message than expected.
    #[error("expected {expected} from the node")]
    Unexpected {
        /// Expected message.
        expected: &'static str,
    },
}

impl From<SocketError> for SignalError {
    fn from(error: SocketError) -> Self {
        match error {
            SocketError::Http(response) => Self::Refused {
                status: response.status().as_u16(),
                has_hint: response.headers().contains_key("retry-after"),
            },
            error => Self::Socket(Box::new(error)),
        }
    }
}

/// Signal connection.
#[derive(Debug)]
pub struct SignalConnection {
    socket: WebSocketStream<MaybeTlsStream<TcpStream>>,
    skips_rosters: bool,
    /// Participant updates of more bytes are discarded without decoding them.
    pub(super) update_bytes_max: usize,
}

impl SignalConnection {
    /// Opens a WebSocket for two peer connections (`/rtc`) and waits for the join response.
    ///
    /// # Errors
    /// [`SignalError`] if the node refuses or sends another message first.
    pub async fn join(url: &str, token: &str) -> Result<(Self, proto::JoinResponse), SignalError> {
        let mut connection = Self { skips_rosters: false, ..Self::join_without_rosters(url, token).await? };
        match connection.receive().await? {
            signal_response::Message::Join(join) => Ok((connection, join)),
            _ => Err(SignalError::Unexpected { expected: "a join response first" }),
        }
    }

    /// Opens a WebSocket for two peer connections (`/rtc`), which discards the join response and participant updates
    /// without decoding them. Thousands of clients would otherwise need more CPU than their server.
    ///
    /// # Errors
    /// [`SignalError`] if the node refuses.
    pub async fn join_without_rosters(url: &str, token: &str) -> Result<Self, SignalError> {
        let base = url.trim_end_matches('/');
        let address =
            format!("{base}/rtc?access_token={token}&auto_subscribe=1&sdk=rust&protocol={PROTOCOL}&version=0.1.0");
        Ok(Self { socket: connect(address).await?, skips_rosters: true, update_bytes_max: usize::MAX })
    }

    /// Opens a WebSocket for one peer connection (`/rtc/v1`), to join or to resume.
    ///
    /// # Errors
    /// [`SignalError`] if the node refuses.
    pub async fn open(url: &str, token: &str, request: &proto::JoinRequest) -> Result<Self, SignalError> {
        let wrapped = proto::WrappedJoinRequest { join_request: request.encode_to_vec(), ..Default::default() };
        let base = url.trim_end_matches('/');
        let request = URL_SAFE.encode(wrapped.encode_to_vec());
        let address = format!("{base}/rtc/v1?access_token={token}&join_request={request}");
        Ok(Self { socket: connect(address).await?, skips_rosters: false, update_bytes_max: usize::MAX })
    }

    /// Sends one request.
    ///
    /// # Errors
    /// [`SignalError::Socket`] if the connection is closed.
    pub async fn send(&mut self, message: signal_request::Message) -> Result<(), SignalError> {
        let request = proto::SignalRequest { message: Some(message) };
        Ok(self.socket.send(Message::Binary(request.encode_to_vec().into())).await?)
    }

    /// Waits for the next response. Cancel safe.
    ///
    /// # Errors
    /// [`SignalError`] if the connection ends.
    pub async fn receive(&mut self) -> Result<signal_response::Message, SignalError> {
        loop {
            match self.socket.next().await.ok_or(SignalError::Closed)?? {
                Message::Binary(frame)
                    if self.skips_rosters && ROSTER_KEYS.iter().any(|key| frame.starts_with(&[*key])) => {}
                Message::Binary(frame)
                    if frame.len() > self.update_bytes_max && frame.starts_with(&ROSTER_KEYS[1..]) => {}
                Message::Binary(frame) => {
                    if let Some(message) = proto::SignalResponse::decode(frame)?.message {
                        return Ok(message);
                    }
                }
                Message::Close(_) => return Err(SignalError::Closed),
                _ => {}
            }
        }
    }

    /// Sends a leave request and closes the WebSocket.
    ///
    /// # Errors
    /// [`SignalError::Socket`] if the connection is closed already.
    pub async fn leave(mut self) -> Result<(), SignalError> {
        self.send(signal_request::Message::Leave(proto::LeaveRequest::default())).await?;
        Ok(self.socket.close(None).await?)
    }
}

/// Opens a WebSocket with a small buffer: tungstenite clears all of it whenever the socket is polled.
async fn connect(address: String) -> Result<WebSocketStream<MaybeTlsStream<TcpStream>>, SocketError> {
    let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
    Ok(connect_async_with_config(address, Some(config), false).await?.0)
}

/// Candidate line of a trickled candidate.
#[must_use]
pub fn candidate_of(trickle: &proto::TrickleRequest) -> Option<String> {
    let init: serde_json::Value = serde_json::from_str(&trickle.candidate_init).ok()?;
    init["candidate"].as_str().filter(|candidate| !candidate.is_empty()).map(str::to_owned)
}
