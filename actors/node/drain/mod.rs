//! Drain of a node: its rooms and data move to other nodes. If the node is to stop, the clients of its WebSockets then resume at
//! other nodes. `state` decides, `controller` performs.

pub(crate) mod controller;
pub(crate) mod data;
pub(crate) mod state;

pub(crate) use controller::DrainController;
pub use controller::StreamGuard;
pub use data::DataLeft;
pub use state::DrainStage;

use serde::{Deserialize, Serialize};
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use std::time::Duration;

/// Parameters of a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainPlan {
    /// Time after which the remaining rooms are reported. The node continues to move them.
    pub deadline: Duration,
    /// Minimum time until the WebSockets are closed before the node stops, so that load balancers notice that it is not
    /// ready. `None`: the node does not stop and keeps its WebSockets.
    pub notice: Option<Duration>,
    /// The node's next process takes over the WebSockets whose rooms are on other nodes; clients are not disconnected.
    #[serde(default)]
    pub keeps_websockets: bool,
    /// `starling autoscale` has started the drain, and will remove the node.
    #[serde(default)]
    pub is_scale_in: bool,
}

/// Progress of a node's drain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainProgress {
    /// The draining node.
    pub node: NodeId,
    /// Current stage.
    pub stage: DrainStage,
    /// Number of rooms that are still on the node.
    pub rooms_left: usize,
    /// The first `DRAIN_ROOMS_LISTED_MAX` of these rooms, sorted by name.
    pub rooms: Vec<RemainingRoom>,
    /// Number of WebSockets at the node whose room is on another node.
    pub entries: usize,
    /// Number of RTMP, WHIP and WHEP sessions that would end with the node.
    #[serde(default)]
    pub streams: usize,
    /// Data that only the node has; `None` until it is counted.
    #[serde(default)]
    pub data: Option<DataLeft>,
    /// Whether `starling autoscale` has started the drain, and the node is not stopping yet.
    #[serde(default)]
    pub is_scale_in: bool,
}

/// Room that has not moved yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemainingRoom {
    /// Name of the room.
    pub room: RoomName,
    /// Number of participants.
    pub participants: u32,
    /// Reason why the room cannot move; `None` if it is only waiting for its turn.
    pub why: Option<String>,
}

/// Move of a room that a drain would perform.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedMove {
    /// Name of the room.
    pub room: RoomName,
    /// Number of participants.
    pub participants: u32,
    /// Node that the room would move to, or the reason why there is none.
    pub to: Result<NodeId, String>,
}
