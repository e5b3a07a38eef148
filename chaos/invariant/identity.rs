//! Participant sids do not change when a single node fails. After more than one failure a client may have to join
//! again.

use crate::bot::BotEvent;
use crate::history::History;

/// Longest time from a fault to the new join that it causes, milliseconds: ten attempts to resume.
const RESUME_ATTEMPTS_MS: u64 = 30_000;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for log in &history.bot_logs {
        let mut sids = log.events.iter().filter_map(|(at_ms, event)| match event {
            BotEvent::Joined { sid, .. } => Some((*at_ms, sid)),
            _ => None,
        });
        let Some((_, first)) = sids.next() else { continue };

        for (at_ms, sid) in sids.filter(|(_, sid)| *sid != first) {
            if !history.exceeds_single_failure(at_ms.saturating_sub(RESUME_ATTEMPTS_MS), at_ms) {
                let why = log.events.iter().rev().find_map(|(when, event)| match event {
                    BotEvent::Reconnected { why } if *when <= at_ms => Some(why.as_str()),
                    _ => None,
                });
                let why = why.unwrap_or("unknown reason");
                broken.push(format!("the sid of {} changed from {first} to {sid} at {at_ms} ms: {why}", log.identity));
            }
        }
    }

    broken.extend(wrong_sids(history));
    broken
}

/// Compares the sids that nodes list with those of the latest joins.
fn wrong_sids(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for report in history.final_reports.iter().take(1) {
        for (identity, sid) in report.rooms.iter().flat_map(|room| &room.participants) {
            let own = history.bot_logs.iter().find(|log| log.identity == *identity).and_then(|log| {
                log.events.iter().rev().find_map(|(_, event)| match event {
                    BotEvent::Joined { sid, .. } => Some(sid),
                    _ => None,
                })
            });
            if own.is_some_and(|own| own != sid) {
                broken.push(format!("{identity} joined with sid {own:?}, but nodes list {sid}"));
            }
        }
    }

    broken
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::FaultClass;
    use crate::invariant::tests::{assert_detected_by, fault, valid_history};

    fn rejoin(history: &mut History) {
        let joined = BotEvent::Joined { sid: "PA_2".into(), room_sid: "RM_1".into(), node: "n3".into(), took_ms: 9 };
        history.bot_logs[0].events.push((21_000, joined));
        history.final_reports.iter_mut().for_each(|report| report.rooms[0].participants[0].1 = "PA_2".into());
    }

    #[test]
    fn a_new_sid_after_a_single_crash_is_detected() {
        assert_detected_by("identity", rejoin);
    }

    #[test]
    fn a_new_sid_after_a_resume_is_detected() {
        assert_detected_by("identity", |history| {
            history.final_reports.iter_mut().for_each(|report| report.rooms[0].participants[0].1 = "PA_other".into());
        });
    }

    #[test]
    fn sids_may_change_after_two_crashes_at_once() {
        let mut history = valid_history();
        rejoin(&mut history);
        history.faults.push(fault("death", FaultClass::NodeFailure, "n2", 20_500, 26_000));
        assert_eq!(judge(&history), Vec::<String>::new());
    }
}
