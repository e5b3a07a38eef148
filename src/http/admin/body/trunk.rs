//! Responses about the trunks between nodes.

use serde::{Deserialize, Serialize};
use starling_node::{BackhaulReport, BackhaulTraffic};
use starling_protocol::id::NodeId;
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// Trunks of the cluster.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct TrunksBody {
    /// One entry for each direction that carries media or is down, sorted by sender and receiver.
    pub trunks: Vec<TrunkBody>,
    /// Living members that did not answer in time.
    pub missing: Vec<String>,
}

/// Media of all rooms from one node to another. The counters begin when the trunk opens.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct TrunkBody {
    /// Sending node.
    pub from: String,
    /// Receiving node.
    pub to: String,
    /// `up`, `congested` (the sender limits its bit rate) or `down` (no datagrams arrive).
    pub state: String,
    /// Round-trip time, milliseconds; `null` if not measured.
    pub round_trip_ms: Option<f32>,
    /// Current bits per second.
    pub bps: u64,
    /// Recent share of lost datagrams before repair, 0 to 1.
    pub loss: f32,
    /// Media packets, without retransmissions.
    pub packets: u64,
    /// Lost packets that a retransmission has replaced.
    pub repaired: u64,
    /// Lost packets that were not replaced.
    pub unrepaired: u64,
    /// Tracks that cross now.
    pub tracks: u32,
    /// Their layers that cross now.
    pub layers: u32,
    /// Requested layers that the sender withholds because of congestion.
    pub withheld_layers: u32,
}

/// One direction, as one of its two nodes reports it.
#[derive(Clone, Copy)]
struct End<'a> {
    report: &'a BackhaulReport,
    traffic: &'a BackhaulTraffic,
}

impl TrunksBody {
    /// Joins the reports of each node. The figures are the receiver's, or the sender's if only that node has a report.
    pub(crate) fn of(answers: &[(NodeId, Vec<BackhaulReport>)], missing: Vec<String>) -> Self {
        let mut directions: BTreeMap<(&NodeId, &NodeId), Vec<End<'_>>> = BTreeMap::new();
        for (node, reports) in answers {
            for report in reports {
                let other = &report.node.node_id;
                directions.entry((other, node)).or_default().insert(0, End { report, traffic: &report.incoming });
                directions.entry((node, other)).or_default().push(End { report, traffic: &report.outgoing });
            }
        }

        let trunks = directions.iter().filter_map(|((from, to), ends)| TrunkBody::of(from, to, ends));
        Self { trunks: trunks.collect(), missing }
    }
}

impl TrunkBody {
    /// `None` for a direction that is not in use.
    fn of(from: &NodeId, to: &NodeId, ends: &[End<'_>]) -> Option<Self> {
        let traffic = ends.first()?.traffic;
        let is_down = ends.iter().any(|end| !end.report.is_up);
        let is_congested = ends.iter().any(|end| end.traffic.is_congested);
        let is_used = ends.iter().any(|end| end.traffic.tracks > 0 || end.traffic.packets > 0);

        let state = match (is_down, is_congested) {
            (true, _) => "down",
            (false, true) => "congested",
            (false, false) => "up",
        };

        (is_used || is_down).then(|| Self {
            from: from.to_string(),
            to: to.to_string(),
            state: state.to_owned(),
            round_trip_ms: ends.iter().find_map(|end| end.report.round_trip_ms),
            bps: traffic.bps,
            loss: traffic.loss,
            packets: traffic.packets,
            repaired: traffic.repaired,
            unrepaired: traffic.unrepaired,
            tracks: traffic.tracks,
            layers: traffic.layers,
            withheld_layers: ends.iter().map(|end| end.traffic.withheld_layers).max().unwrap_or(0),
        })
    }
}
