//! The receiver of webhooks learns of each participant's join, and later of its departure. After more than one failure, or in a
//! partition, a room may lose its events with its document.

use crate::bot::{BotEvent, BotLog};
use crate::history::History;

pub(super) fn judge(history: &History) -> Vec<String> {
    if history.exceeds_single_failure(0, history.ended_ms) {
        return Vec::new();
    }

    let mut broken = Vec::new();
    for log in &history.bot_logs {
        for sid in connected_sids(log) {
            let own = history.webhooks.iter().filter(|webhook| webhook.participant_sid == sid);
            let mut own: Vec<_> = own.filter(|webhook| webhook.event.starts_with("participant_")).collect();
            own.dedup_by_key(|webhook| &webhook.id);

            let events: Vec<&str> = own.iter().map(|webhook| webhook.event.as_str()).collect();
            if events != ["participant_joined", "participant_left"] {
                broken.push(format!("the events of {} as {sid} are {events:?}", log.identity));
            }
        }
    }

    broken
}

/// The sids with which a bot has exchanged media.
fn connected_sids(log: &BotLog) -> Vec<&str> {
    let mut latest = None;
    let mut connected = Vec::new();
    for (_, event) in &log.events {
        match event {
            BotEvent::Joined { sid, .. } => latest = Some(sid.as_str()),
            BotEvent::Connected => connected.extend(latest.take()),
            _ => {}
        }
    }

    connected
}

#[cfg(test)]
mod tests {
    use crate::history::Webhook;
    use crate::invariant::tests::assert_detected_by;

    #[test]
    fn a_lost_event_is_detected() {
        assert_detected_by("webhooks", |history| drop(history.webhooks.pop()));
    }

    #[test]
    fn a_departure_before_its_join_is_detected() {
        assert_detected_by("webhooks", |history| history.webhooks.reverse());
    }

    #[test]
    fn a_repetition_with_another_id_is_detected() {
        assert_detected_by("webhooks", |history| {
            history.webhooks.insert(0, Webhook { id: "EV_other".into(), ..history.webhooks[0].clone() });
        });
    }
}
