//! The description of a chat file before and after its upload, which nodes also send to each other.

use serde::{Deserialize, Serialize};
use starling_protocol::{ParticipantIdentity, RoomName};

/// Request to upload a file to the chat.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewFile {
    /// The room's name.
    pub room: RoomName,
    /// Identity of the sender.
    pub identity: ParticipantIdentity,
    /// The sender's person, whose devices have one share of the meeting's space.
    pub person: String,
    /// Whether the sender may use all of that space: a host or an application.
    pub is_host: bool,
    /// Time before which the room's files belong to earlier meetings; `None` if the caller does not have it.
    pub meeting_start_ms: Option<i64>,
    /// Name that the sender has given the file.
    pub name: String,
    /// Length according to the request's `Content-Length`.
    pub length: Option<u64>,
}

/// A file of a room's chat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChatFile {
    /// `FI_…`.
    pub id: String,
    /// Sanitized name.
    pub name: String,
    /// Length.
    pub bytes: u64,
}
