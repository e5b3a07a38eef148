//! Events of a session.

use crate::chat::ChatMessage;
use crate::signal::SignalError;
use std::net::SocketAddr;
use std::time::Duration;

/// Event of a session.
#[derive(Debug)]
pub enum Event {
    /// The server admitted the client.
    Joined {
        /// Participant sid.
        sid: String,
        /// Room sid.
        room_sid: String,
        /// Time since the first attempt.
        took: Duration,
    },
    /// An attempt to join failed; another one follows.
    Refused(SignalError),
    /// The WebSocket closed or the server asked for a resume, for this reason.
    SignalLost(String),
    /// The session was resumed.
    Resumed {
        /// Time since the loss of the previous WebSocket.
        took: Duration,
    },
    /// The server ended the session with this reason. [`Event::Reconnecting`] follows.
    Disconnected(String),
    /// The session is lost for this reason, and a new client joins, with new ids and SSRCs.
    Reconnecting(String),
    /// An answer was applied, which may have changed the received tracks.
    Negotiated,
    /// DTLS is connected; sent again for each new server.
    Connected,
    /// ICE selected another server address.
    AddressChanged(SocketAddr),
    /// A message arrived on a data channel.
    Chat(ChatMessage),
    /// A participant pressed a key of a telephone keypad.
    Dtmf(starling_protocol::livekit::SipDtmf),
    /// A remote procedure call has arrived.
    Call(starling_protocol::livekit::RpcRequest),
}
