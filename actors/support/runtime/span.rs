//! Tracing spans of rooms and participants. Log lines within a span contain the names of its room and participant, so
//! that operators can search the logs of all nodes for them.

use starling_protocol::{ParticipantIdentity, RoomName};
use tracing::Span;
use tracing::field::Empty;

/// Span of a room.
#[must_use]
pub fn room(name: &RoomName) -> Span {
    tracing::info_span!(parent: None, "room", room = name.as_str())
}

/// Span of a participant. Its field `pid` is for the participant's sid, which exists only after the join: record it then.
#[must_use]
pub fn participant(room_name: &RoomName, identity: &ParticipantIdentity) -> Span {
    tracing::info_span!(parent: &room(room_name), "participant", participant = identity.as_str(), pid = Empty)
}
