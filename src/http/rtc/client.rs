//! Properties of the client at a WebSocket.

use super::resume_prompt::ResumeBy;
use serde::{Deserialize, Serialize};
use starling_node::ParticipantKey;
use starling_protocol::frame::{Encoding, Frame, FrameError, encode};
use starling_protocol::response::EncodedResponse;
use tokio_tungstenite::tungstenite::Message;

/// Properties of a client. A process that takes over the WebSocket needs them too.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Client {
    #[serde(rename = "person")]
    pub(super) participant: ParticipantKey,
    pub(super) resume_by: ResumeBy,
    /// Encoding of the client's last message.
    pub(super) encoding: Encoding,
}

impl Client {
    /// Encodes a response for the client.
    pub(super) fn message(&self, response: &EncodedResponse) -> Result<Message, FrameError> {
        Ok(match encode(response, self.encoding)? {
            Frame::Binary(bytes) => Message::Binary(bytes),
            Frame::Text(text) => Message::Text(text.into()),
        })
    }
}
