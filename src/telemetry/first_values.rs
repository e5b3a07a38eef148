//! Series that exist from the start. Prometheus sees no increase in a series that appears with its first event, so that alerts
//! and graphs would miss this event.

use super::{Kind, METRICS};

/// Labels of a metric, each with its values.
type Labels = &'static [(&'static str, &'static [&'static str])];

/// Counters and histograms with labels that the dashboard and the alert rules use, and those of rare events that operators may
/// alert on. Each combination of the values starts at 0.
const LABELLED: &[(&str, Labels)] = &[
    (
        "livekit_node_messages",
        &[("type", &["signal"]), ("status", &["success", "failure"]), ("direction", &["request", "response"])],
    ),
    ("livekit_packet_total", &[("direction", &["outgoing"]), ("transmission", &["initial", "retransmit"])]),
    ("livekit_pli_total", &[("direction", &["incoming", "outgoing"])]),
    ("starling_actors_failures_total", &[("kind", &["room", "participant", "recorder"])]),
    ("starling_admin_logins_total", &[("result", &["ok", "refused", "limited"])]),
    ("starling_audit_trail_dropped_total", &[("reason", &["rate", "full"])]),
    ("starling_cluster_calls_total", &[("outcome", CALL_OUTCOMES)]),
    ("starling_cluster_gossip_bytes_total", &[("direction", &["in", "out"]), ("kind", &["foca", "chitchat"])]),
    ("starling_drain_ended_total", &[("result", &["empty", "late", "cancelled"])]),
    ("starling_handover_peers_total", &[("result", &["followed", "resumed"])]),
    ("starling_media_buffer_drops_total", &[("direction", &["in", "out"])]),
    ("starling_node_lag_distribution_seconds", &[("of", &["control", "media"])]),
    ("starling_node_overloads_total", &[("lacks", &["cpu", "receive_buffer", "link"])]),
    ("starling_placement_events_total", &[("event", PLACEMENT_EVENTS)]),
    ("starling_placement_moves_aborted_total", &[("reason", ABORT_REASONS)]),
    ("starling_placement_rescue_duration_seconds", &[("copy", &["own", "fetched"])]),
    ("starling_recordings_composed_total", &[("result", &["done", "failed"])]),
    ("starling_storage_failures_total", &[("operation", &["read", "write", "list", "copy", "delete"])]),
    ("starling_tls_orders_total", &[("result", &["issued", "failed"])]),
];
const CALL_OUTCOMES: &[&str] = &["answered", "busy", "not_sent", "timeout", "link_lost", "unreadable"];
const ABORT_REASONS: &[&str] =
    &["no_such_room", "no_capacity", "target_not_able", "already_moving", "timed_out", "aborted"];
const PLACEMENT_EVENTS: &[&str] = &[
    "placed",
    "replaced",
    "conflict",
    "moved",
    "move_aborted",
    "not_drained",
    "rescued",
    "lost",
    "host_failed",
    "needless_takeover",
    "no_capacity",
    "too_low",
    "refused",
    "full",
];

/// Registers all counters and histograms with buckets that have no labels, and those of [`LABELLED`].
pub(super) fn register() {
    for (name, kind, label_names, _) in METRICS {
        let listed = LABELLED.iter().find(|(listed, _)| listed == name).map(|(_, labels)| *labels);
        let Some(labels) = listed.or(label_names.is_empty().then_some(&[])) else { continue };
        let has_buckets = super::BUCKETS.iter().any(|(histogram, _)| histogram == name);
        for series in combinations(labels) {
            match kind {
                Kind::Counter => metrics::counter!(*name, &series).increment(0),
                Kind::Histogram if has_buckets => drop(metrics::histogram!(*name, &series)),
                Kind::Histogram | Kind::Gauge => {}
            }
        }
    }

    metrics::gauge!("starling_node_cordoned").set(0.0);
    metrics::gauge!("starling_node_info", "version" => crate::VERSION, "commit" => crate::COMMIT).set(1.0);
}

fn combinations(labels: Labels) -> Vec<Vec<(&'static str, &'static str)>> {
    labels.iter().fold(vec![Vec::new()], |all, (label, values)| {
        let extended = |series: &Vec<_>, value| [&series[..], &[(*label, value)]].concat();
        all.iter().flat_map(|series| values.iter().map(move |value| extended(series, *value))).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::path::Path;

    /// The exporter takes labels in another order for another series.
    #[test]
    fn labels_are_those_of_the_catalogue_in_its_order() {
        for (name, labels) in LABELLED {
            let (_, _, expected, _) = METRICS.iter().find(|(listed, ..)| listed == name).expect(name);
            assert_eq!(labels.iter().map(|(label, _)| *label).collect::<Vec<_>>(), *expected, "{name}");
        }
    }

    #[test]
    fn label_values_are_those_that_the_code_chooses_from() {
        for (values, file, function) in [
            (CALL_OUTCOMES, "cluster/link/mod.rs", "fn outcome("),
            (ABORT_REASONS, "actors/logic/placement/effect.rs", "fn label("),
            (PLACEMENT_EVENTS, "actors/rooms/placement/actor.rs", "fn log_event("),
        ] {
            let text = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).expect(file);
            let body = text.split_once(function).expect(function).1.lines().take_while(|line| *line != "}");
            // A value ends an arm of a `match`.
            let arms = body.filter_map(|line| line.trim_end_matches(',').strip_suffix('"')?.rsplit('"').next());
            assert_eq!(arms.collect::<BTreeSet<_>>(), values.iter().copied().collect(), "{file}");
        }
    }
}
