//! The load that members report matches their rooms, and the nodes' own audits find no mismatch.

use crate::history::History;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for report in &history.final_reports {
        for member in report.members.iter().filter(|member| member.state == "serving") {
            let rooms = report.rooms.iter().filter(|room| room.host == member.name);
            let (count, participants) = rooms
                .fold((0, 0), |(count, participants), room| (count + 1, participants + room.participants.len() as u64));
            if (member.rooms, member.participants) != (count, participants) {
                let reporter = &report.reporter;
                let name = &member.name;
                let rooms = member.rooms;
                let reported = member.participants;
                broken.push(format!(
                    "{reporter} reports {rooms} rooms with {reported} participants on {name}, which has {count} with {participants}"
                ));
            }
        }
    }

    let mismatches = history.node_events.iter().filter(|event| event.kind == "mismatch");
    broken.extend(
        mismatches.map(|event| format!("the audit of {} found a mismatch at {} ms", event.reporter, event.at_ms)),
    );
    broken
}

#[cfg(test)]
mod tests {
    use crate::history::NodeEvent;
    use crate::invariant::tests::assert_detected_by;

    #[test]
    fn a_wrong_number_of_participants_is_detected() {
        assert_detected_by("truth", |history| history.final_reports[0].members[1].participants = 4);
    }

    #[test]
    fn a_failed_audit_is_detected() {
        assert_detected_by("truth", |history| {
            history.node_events.push(NodeEvent {
                kind: "mismatch".into(),
                reporter: "n2".into(),
                ..NodeEvent::default()
            });
        });
    }
}
