//! Nodes list exactly the participants that are in a room, and all of them receive each other.

use crate::bot::{BotEvent, BotLog};
use crate::history::{History, SESSION_EXPIRY_MS};
use std::collections::BTreeSet;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken: Vec<String> = history.missing.iter().map(|problem| format!("at the end: {problem}")).collect();
    let joined = history.bot_logs.iter().filter(|log| log.is_joined);
    let joined: BTreeSet<(&String, &String)> = joined.map(|log| (&log.room, &log.identity)).collect();
    for report in history.final_reports.iter().filter(|report| !report.members.is_empty()) {
        let participants = |room| -> Vec<_> { listed_participants(room) };
        let listed: Vec<(&String, &String)> = report.rooms.iter().flat_map(participants).collect();
        let unique: BTreeSet<(&String, &String)> = listed.iter().copied().collect();
        if unique.len() != listed.len() {
            broken.push(format!("{} lists a participant twice", report.reporter));
        }

        let left_recently =
            |who: &str| history.bot_logs.iter().any(|log| log.identity == who && has_just_left(log, report.at_ms));
        let stale = unique.difference(&joined).filter(|(_, who)| !left_recently(who));
        broken.extend(stale.map(|who| format!("{} lists {who:?}, who is not in the room", report.reporter)));
        broken.extend(joined.difference(&unique).map(|who| format!("{} does not list {who:?}", report.reporter)));
    }

    broken
        .extend(history.stale_participants.iter().map(|who| format!("{who} is still listed after all bots have left")));
    broken
}

/// True if a bot left so recently that its session may still wait for a resume.
fn has_just_left(log: &BotLog, at_ms: u64) -> bool {
    log.events.iter().any(|(left_ms, event)| *event == BotEvent::Left && left_ms + SESSION_EXPIRY_MS > at_ms)
}

fn listed_participants(room: &crate::history::RoomReport) -> Vec<(&String, &String)> {
    room.participants.iter().map(|(identity, _)| (&room.name, identity)).collect()
}

#[cfg(test)]
mod tests {
    use crate::invariant::tests::assert_detected_by;

    #[test]
    fn a_listed_participant_that_is_gone_is_detected() {
        assert_detected_by("ghosts", |history| {
            let ghost = ("zoe".to_owned(), "PA_zoe".to_owned());
            history.final_reports.iter_mut().for_each(|report| {
                report.rooms[0].participants.push(ghost.clone());
                report.members[1].participants += 1;
            });
        });
    }

    #[test]
    fn a_missing_subscription_is_detected() {
        assert_detected_by("ghosts", |history| history.missing.push("ada does not receive bob".into()));
    }

    #[test]
    fn a_participant_that_stays_after_leaving_is_detected() {
        assert_detected_by("ghosts", |history| history.stale_participants.push("room/ada".into()));
    }
}
