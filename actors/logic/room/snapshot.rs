//! Summaries of rooms for operators and tests.

use serde::{Deserialize, Serialize};
use starling_protocol::id::NodeId;
use starling_protocol::{ParticipantIdentity, RoomName};

/// Rooms of one node or of a cluster, by name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RoomsSnapshot {
    /// The rooms.
    pub rooms: Vec<RoomSnapshot>,
    /// Living nodes that did not answer in time.
    pub missing: Vec<NodeId>,
}

/// One room.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RoomSnapshot {
    /// Name.
    pub name: RoomName,
    /// `RM_…`.
    pub sid: String,
    /// Host of the room.
    pub host: NodeId,
    /// Counter of the room's epoch; 0 = unknown.
    pub epoch: u64,
    /// Standby of the room, if it has one.
    pub standby: Option<NodeId>,
    /// Whether the room has no standby because it is too large.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exceeds_standby: bool,
    /// Media worker of the room.
    pub worker: usize,
    /// Participants, ordered by sid.
    pub participants: Vec<ParticipantSnapshot>,
    /// Ids of current recordings.
    #[serde(default)]
    pub recordings: Vec<String>,
}

/// One participant.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ParticipantSnapshot {
    /// `PA_…`.
    pub sid: String,
    /// Identity.
    pub identity: ParticipantIdentity,
    /// Display name.
    pub name: String,
    /// `JOINING`, `JOINED`, `ACTIVE` or `DISCONNECTED`.
    pub state: String,
    /// Signal node: the node where the WebSocket ends, or ended last.
    #[serde(rename = "entry")]
    pub signal_node: NodeId,
    /// Whether the participant has a WebSocket.
    #[serde(default)]
    pub connected: bool,
    /// Whether the participant is hidden from the others.
    pub hidden: bool,
    /// Sids of published tracks.
    pub tracks: Vec<String>,
    /// Sids of subscribed tracks.
    pub subscriptions: Vec<String>,
    /// Time of the join, Unix milliseconds.
    pub joined_at_ms: i64,
}

/// Media quality of one participant. Counters start when its peers connect to this node.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ParticipantQuality {
    /// Sid of the participant, `PA_…`.
    pub sid: String,
    /// Whether a WebRTC connection is up.
    pub connected: bool,
    /// Round-trip time in milliseconds, if measured.
    pub rtt_ms: Option<f32>,
    /// Estimated bandwidth towards the participant, in bits per second.
    pub estimate_bps: u64,
    /// Bitrate that arrives from the participant, in bits per second.
    pub received_bps: u64,
    /// Packets received from the participant.
    pub packets: u64,
    /// Packets from the participant that were lost and not recovered.
    pub missing: u64,
    /// Bitrate of each layer that arrives, in bits per second: one list per track, lowest layer first.
    pub layers: Vec<Vec<u64>>,
    /// Tracks that are being sent to the participant.
    pub sending: usize,
    /// Subscribed tracks that are not being sent.
    pub paused: usize,
    /// Packets that the participant requested again by NACK.
    pub nacks: u64,
}
