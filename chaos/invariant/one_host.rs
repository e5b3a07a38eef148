//! A room has one host. During a partition and shortly after it, a room may have two placements with different
//! epochs, but never two hosts in the same epoch.

use crate::history::{ClusterReport, FaultClass, History};

/// Time after the nodes' agreement on the members until a single host is left.
const SINGLE_HOST_MS: u64 = 2_000;

pub(super) fn judge(history: &History) -> Vec<String> {
    let decided_ms = history.agreed_ms.map_or(u64::MAX, |agreed| agreed + history.with_slack(SINGLE_HOST_MS));
    let mut broken = Vec::new();
    for report in history.reports.iter().chain(&history.final_reports) {
        for (place, room) in report.rooms.iter().enumerate() {
            let Some(other) = report.rooms[..place].iter().find(|other| other.name == room.name) else { continue };
            // Both sides of a partition may choose the same epoch; the placement's other attributes, which nodes do
            // not report, decide between them.
            let mut network =
                history.faults_at(report.at_ms, report.at_ms).filter(|it| it.class == FaultClass::Network);
            let is_same_epoch = other.epoch == room.epoch && other.host != room.host && network.next().is_none();
            if is_same_epoch || report.at_ms > decided_ms {
                let one = (&other.host, other.epoch);
                let two = (&room.host, room.epoch);
                broken.push(format!(
                    "at {} ms {} reported two hosts of {}: {one:?} and {two:?}",
                    report.at_ms, report.reporter, room.name
                ));
            }
        }
    }

    broken.extend(disagreements(&history.final_reports));
    broken
}

/// Nodes that report other hosts than the first one at the end of the run.
fn disagreements(last: &[ClusterReport]) -> Vec<String> {
    let hosts = |report: &ClusterReport| {
        report.rooms.iter().map(|room| (room.name.clone(), room.host.clone())).collect::<Vec<_>>()
    };
    let Some(first) = last.iter().find(|report| !report.members.is_empty()) else {
        return vec!["no node responded at the end".into()];
    };
    let others = last.iter().filter(|report| !report.members.is_empty() && hosts(report) != hosts(first));
    others.map(|report| format!("{} and {} report different hosts of rooms", first.reporter, report.reporter)).collect()
}

#[cfg(test)]
mod tests {
    use crate::invariant::tests::assert_detected_by;

    #[test]
    fn two_hosts_in_the_same_epoch_are_detected() {
        assert_detected_by("one_host", |history| {
            let mut second = history.reports[0].rooms[0].clone();
            second.host = "n3".into();
            history.reports[0].rooms.push(second);
        });
    }

    #[test]
    fn a_second_host_that_stays_is_detected() {
        assert_detected_by("one_host", |history| {
            let mut second = history.reports[1].rooms[0].clone();
            second.host = "n3".into();
            second.epoch = 1;
            history.reports[1].rooms.push(second);
        });
    }
}
