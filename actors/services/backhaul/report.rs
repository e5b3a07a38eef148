//! State of the backhauls with one other node, for operators, and the metrics of all backhauls.

use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_media::backhaul::BackhaulTraffic;

/// The backhauls between this node and another one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BackhaulReport {
    /// The other node.
    pub node: MemberId,
    /// Whether datagrams of the other node arrive on every backhaul.
    pub is_up: bool,
    /// Round trip over UDP in milliseconds; `None` until it is measured.
    pub round_trip_ms: Option<f32>,
    /// Media from the other node.
    pub incoming: BackhaulTraffic,
    /// Media to the other node.
    pub outgoing: BackhaulTraffic,
}

/// Adds the growth of one backhaul's counts to the counters.
pub(crate) fn count(direction: &'static str, before: &BackhaulTraffic, now: &BackhaulTraffic) {
    let growth = |of: fn(&BackhaulTraffic) -> u64| of(now).saturating_sub(of(before));
    metrics::counter!("starling_trunk_packets_total", "direction" => direction).increment(growth(|it| it.packets));
    metrics::counter!("starling_trunk_bytes_total", "direction" => direction).increment(growth(|it| it.bytes));
    for (outcome, packets) in [("repaired", growth(|it| it.repaired)), ("unrepaired", growth(|it| it.unrepaired))] {
        metrics::counter!("starling_trunk_lost_packets_total", "direction" => direction, "outcome" => outcome)
            .increment(packets);
    }
}

/// Sets the gauges.
pub(crate) fn publish(reports: &[BackhaulReport]) {
    for (state, is_up) in [("up", true), ("down", false)] {
        let nodes = reports.iter().filter(|report| report.is_up == is_up).count();
        metrics::gauge!("starling_trunk_nodes", "state" => state).set(nodes as f64);
    }

    for (direction, is_incoming) in [("incoming", true), ("outgoing", false)] {
        let traffic = reports.iter().map(|report| if is_incoming { &report.incoming } else { &report.outgoing });
        let sum = |of: fn(&BackhaulTraffic) -> u32| traffic.clone().map(of).sum::<u32>();
        metrics::gauge!("starling_trunk_tracks", "direction" => direction).set(sum(|it| it.tracks));
        metrics::gauge!("starling_trunk_layers", "direction" => direction).set(sum(|it| it.layers));
        metrics::gauge!("starling_trunk_withheld_layers", "direction" => direction).set(sum(|it| it.withheld_layers));
    }
}
