//! Constructors of signal messages.

pub use starling_protocol::livekit::signal_response::Message;

use starling_actor_types::blob::Blob;
use starling_protocol::livekit as lk;
use starling_protocol::response::EncodedResponse;

/// Size of participants in one update message (LiveKit's limit). Larger updates are split.
pub const UPDATE_BYTES_MAX: usize = 128 * 1024;

/// Updates with these encoded `lk::ParticipantInfo`s, split by [`UPDATE_BYTES_MAX`].
pub(crate) fn updates<'a>(participants: impl IntoIterator<Item = &'a Blob>) -> Vec<EncodedResponse> {
    let mut messages = Vec::new();
    let mut part = Vec::new();
    let mut part_bytes = 0;
    for info in participants {
        if !part.is_empty() && part_bytes + info.len() > UPDATE_BYTES_MAX {
            messages.push(EncodedResponse::update(&std::mem::take(&mut part)));
            part_bytes = 0;
        }
        part_bytes += info.len();
        part.push(info.as_ref());
    }

    messages.extend((!part.is_empty()).then(|| EncodedResponse::update(&part)));
    messages
}

/// The end of a session.
pub fn leave(reason: lk::DisconnectReason, action: lk::leave_request::Action) -> Message {
    Message::Leave(lk::LeaveRequest {
        can_reconnect: action != lk::leave_request::Action::Disconnect,
        reason: reason as i32,
        action: action as i32,
        ..Default::default()
    })
}

/// The response to a client's request.
pub fn answer_request(
    request_id: u32,
    reason: lk::request_response::Reason,
    message: &str,
    request: Option<lk::request_response::Request>,
) -> Message {
    Message::RequestResponse(lk::RequestResponse {
        request_id,
        reason: reason as i32,
        message: message.into(),
        request,
    })
}

/// Encodes a message only if it differs from the one before. In a large room, most members receive the same.
#[derive(Debug, Default)]
pub(crate) struct SharedEncoding(Option<(Message, EncodedResponse)>);

impl SharedEncoding {
    pub(crate) fn encode(&mut self, message: Message) -> EncodedResponse {
        self.0.take_if(|(last, _)| *last != message);
        self.0.get_or_insert_with(|| (message.clone(), message.into())).1.clone()
    }
}

/// The answer to a ping of either kind; `None` for other requests.
#[must_use]
pub fn pong(request: &lk::signal_request::Message, unix_ms: i64) -> Option<Message> {
    match request {
        lk::signal_request::Message::Ping(_) => Some(Message::Pong(unix_ms)),
        lk::signal_request::Message::PingReq(ping) => {
            Some(Message::PongResp(lk::Pong { last_ping_timestamp: ping.timestamp, timestamp: unix_ms }))
        }
        _ => None,
    }
}
