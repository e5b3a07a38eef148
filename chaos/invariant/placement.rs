//! A draining node gets no new rooms.

use crate::history::History;

/// Time until a drain has reached all nodes by gossip, milliseconds. It also covers the difference between the clocks
/// of the nodes and of the run.
const PROPAGATION_MS: u64 = 1_000;
/// Time by which the end of a drain can precede the answer to the request for it, milliseconds.
const ANSWER_MS: u64 = 50;

pub(super) fn judge(history: &History) -> Vec<String> {
    let placed = history.node_events.iter().filter(|event| {
        matches!(event.kind.as_str(), "placed" | "replaced" | "rescued" | "moved") && !event.to.is_empty()
    });

    let mut broken = Vec::new();
    for event in placed {
        let at_ms = u64::try_from(event.at_ms).unwrap_or(0);
        let drains = history.faults.iter().find(|fault| {
            fault.kind == "drain"
                && fault.nodes.contains(&event.to)
                && (fault.from_ms + history.with_slack(PROPAGATION_MS)..fault.to_ms.saturating_sub(ANSWER_MS))
                    .contains(&at_ms)
                && !history.exceeds_single_failure(fault.from_ms, fault.to_ms)
        });

        if let Some(drain) = drains {
            let room = &event.room;
            let kind = &event.kind;
            let to = &event.to;
            broken.push(format!(
                "{room} was {kind} to {to} at {at_ms} ms, which was draining since {} ms",
                drain.from_ms
            ));
        }
    }

    broken
}

#[cfg(test)]
mod tests {
    use crate::history::{FaultClass, NodeEvent};
    use crate::invariant::tests::{assert_detected_by, fault};

    #[test]
    fn a_room_placed_on_a_draining_node_is_detected() {
        assert_detected_by("placement", |history| {
            history.faults = vec![fault("drain", FaultClass::Planned, "n3", 20_000, 25_000)];
            let kind = "placed".into();
            let room = "new".into();
            let to = "n3".into();
            history.node_events.push(NodeEvent { at_ms: 22_000, kind, room, to, ..NodeEvent::default() });
        });
    }
}
