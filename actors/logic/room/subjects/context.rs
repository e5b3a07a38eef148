//! The parts of a room that a subject may use, and the messages that it returns.

use crate::effect::RoomEffect;
use crate::endpoint::message::ToEndpoint;
use crate::state::members::Members;
use starling_actor_types::ids::Ids;
use starling_media_types::id::RoomKey;
use starling_protocol::livekit as lk;
use std::collections::VecDeque;
use std::time::Instant;

/// Messages for members, each with its receiver's sid.
pub(crate) type Outgoing = Vec<(String, ToEndpoint)>;

/// The room during one input, for subjects that work with services of the node.
pub(crate) struct Context<'a> {
    pub now: Instant,
    pub unix_ns: i64,
    pub key: RoomKey,
    pub room: lk::Room,
    /// Whether the room has neither closed nor left this host.
    pub is_open: bool,
    pub members: &'a Members,
    pub ids: &'a mut Ids,
    pub effects: &'a mut VecDeque<RoomEffect>,
}
