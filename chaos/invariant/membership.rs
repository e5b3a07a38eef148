//! Nodes agree on the members soon after the last fault, and never report a reachable node as dead or restarted.

use crate::history::{FaultClass, History, NodeEvent};

/// Time after the last fault until every node lists every node as serving.
const AGREED_MS: u64 = 5_000;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    match history.agreed_ms {
        None => broken.push("the nodes never agreed on the members".to_owned()),
        Some(agreed) if agreed - history.faults_end_ms > history.with_slack(AGREED_MS) => {
            broken.push(format!(
                "the nodes agreed on the members only {} ms after the last fault",
                agreed - history.faults_end_ms
            ));
        }
        Some(_) => {}
    }

    let is_removal =
        |event: &&NodeEvent| event.kind == "member" && matches!(event.action.as_str(), "dead" | "restarted");
    for event in history.node_events.iter().filter(is_removal) {
        let at_ms = u64::try_from(event.at_ms).unwrap_or(0);
        let is_explained = history.faults_at(at_ms, at_ms).any(|fault| {
            // `twin` (`DuplicateNode`): the duplicated node stays, and the node whose address the duplicate gets shuts
            // down. `leave` is a `Restart`.
            let gives_address = fault.kind == "twin" && fault.nodes.get(1) == Some(&event.to);
            gives_address
                || fault.kind == "leave"
                || matches!(fault.class, FaultClass::Network | FaultClass::NodeFailure)
        });

        // All nodes shut down at the end.
        if !is_explained && at_ms < history.ended_ms {
            broken.push(format!("{} was reported as {} at {at_ms} ms, but was running", event.to, event.action));
        }
    }

    broken
}

#[cfg(test)]
mod tests {
    use crate::history::{FaultClass, NodeEvent};
    use crate::invariant::tests::{assert_detected_by, fault};

    #[test]
    fn a_running_node_reported_as_dead_is_detected() {
        assert_detected_by("membership", |history| {
            history.faults = vec![fault("loss", FaultClass::Load, "", 10_000, 20_000)];
            let kind = "member".into();
            let to = "n2".into();
            let action = "dead".into();
            history.node_events.push(NodeEvent { at_ms: 15_000, kind, to, action, ..NodeEvent::default() });
        });
    }

    #[test]
    fn a_node_replaced_by_its_duplicate_is_detected() {
        assert_detected_by("membership", |history| {
            history.faults = vec![fault("twin", FaultClass::Planned, "n2", 10_000, 20_000)];
            let kind = "member".into();
            let to = "n2".into();
            let action = "restarted".into();
            history.node_events.push(NodeEvent { at_ms: 15_000, kind, to, action, ..NodeEvent::default() });
        });
    }

    #[test]
    fn late_agreement_on_the_members_is_detected() {
        assert_detected_by("membership", |history| history.agreed_ms = Some(36_000));
    }
}
