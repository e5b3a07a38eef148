//! Recordings continue through all faults, and only the periods that a fault may take are missing.

use crate::history::{FaultClass, History, InjectedFault};

/// Time in which a recorder follows its room, and the part that the latest replica may lack, milliseconds.
const FOLLOW_MS: u64 = 1_500;
/// The same after a crash, which has to be detected first.
const CRASH_MS: u64 = 4_000;
/// The same after a pause or a partition, whose detection takes longer.
const SLOW_DETECTION_MS: u64 = 9_000;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for recorded in &history.recordings {
        let mut at_ms = history.faults_start_ms;
        let periods = recorded.periods.iter().copied().chain([(history.ended_ms, history.ended_ms)]);
        for (from_ms, to_ms) in periods {
            let missing_ms = from_ms.saturating_sub(at_ms);
            let faults: Vec<&InjectedFault> = history.faults_at(at_ms, from_ms).collect();
            let allowed_ms =
                FOLLOW_MS + faults.iter().map(|fault| cost_ms(fault)).sum::<u64>() + hostless_ms(history, &faults);
            if missing_ms > history.with_slack(allowed_ms) && !history.loses_all_nodes(at_ms, from_ms) {
                let during = faults.iter().map(|fault| fault.kind.as_str()).collect::<Vec<_>>().join(" ");
                broken.push(format!(
                    "{}: {missing_ms} ms are missing from {at_ms} ms on, with the faults [{during}]",
                    recorded.room
                ));
            }

            at_ms = at_ms.max(to_ms);
        }
    }

    broken
}

/// Time in which every node has failed or is out of service.
fn hostless_ms(history: &History, faults: &[&InjectedFault]) -> u64 {
    let disables = |fault: &&&InjectedFault| fault.class == FaultClass::NodeFailure || fault.kind == "drain";
    let mut from_ms = 0;
    let mut to_ms = u64::MAX;
    for node in &history.nodes {
        let Some(fault) = faults.iter().filter(disables).find(|fault| fault.nodes.contains(node)) else { return 0 };
        from_ms = from_ms.max(fault.from_ms);
        to_ms = to_ms.min(fault.to_ms);
    }
    to_ms.saturating_sub(from_ms)
}

/// Part of a recording that a fault may take.
fn cost_ms(fault: &InjectedFault) -> u64 {
    let lasts_ms = fault.to_ms.saturating_sub(fault.from_ms);
    match (fault.kind.as_str(), fault.class) {
        // A full or slow disk stores nothing for as long as the fault lasts.
        ("full" | "slow", _) => lasts_ms + FOLLOW_MS,
        ("death", _) => CRASH_MS,
        (_, FaultClass::NodeFailure | FaultClass::Network) => lasts_ms + SLOW_DETECTION_MS,
        (_, FaultClass::Planned | FaultClass::Load) => 0,
    }
}

#[cfg(test)]
mod tests {
    use crate::history::RecordedPeriods;
    use crate::invariant::tests::assert_detected_by;

    fn spoil(periods: &'static [(u64, u64)]) {
        assert_detected_by("recording", |history| {
            history.recordings = vec![RecordedPeriods { room: "room".into(), periods: periods.to_vec() }];
        });
    }

    #[test]
    fn a_lost_segment_and_a_stopped_recording_are_detected() {
        spoil(&[(900, 8_000), (10_000, 40_000)]);
        spoil(&[(900, 20_000), (25_600, 40_000)]);
        spoil(&[(900, 20_000)]);
    }
}
