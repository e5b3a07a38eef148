//! State of the trunks with one other node, for operators.

use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;

/// The trunks between this node and another one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrunkReport {
    /// The other node.
    pub node: MemberId,
    /// Whether datagrams of the other node arrive on every trunk.
    pub is_up: bool,
    /// Round trip over UDP in milliseconds; `None` until it is measured.
    pub round_trip_ms: Option<f32>,
    /// Media from the other node.
    pub incoming: TrunkTraffic,
    /// Media to the other node.
    pub outgoing: TrunkTraffic,
}

/// One direction of the trunks with a node. Counts start when a trunk opens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TrunkTraffic {
    /// Tracks that the receiver requests and the sender has.
    pub tracks: u32,
    /// Their layers that cross now.
    pub layers: u32,
    /// Media packets, without repetitions.
    pub packets: u64,
    /// Bytes of all datagrams.
    pub bytes: u64,
    /// Current bits per second.
    pub bps: u64,
    /// Media datagrams that the path has lost.
    pub lost: u64,
    /// Recent share of lost datagrams, 0.0 to 1.0.
    pub loss: f32,
    /// Lost datagrams that a repetition has replaced.
    pub repaired: u64,
    /// Lost datagrams that were given up.
    pub unrepaired: u64,
    /// Whether the sender limits its bit rate.
    pub is_congested: bool,
    /// Requested layers that the sender withholds for that reason.
    pub withheld_layers: u32,
}
