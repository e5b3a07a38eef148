//! LiveKit's webhooks about recordings. The node that has a recording sends one for each change of its status.

use crate::effect::EgressEffect;
use crate::recording::AnnouncedState;
use crate::report::reported;
use crate::service::EgressService;
use crate::state::EgressState;
use crate::state::control::PAUSED;
use starling_media::id::RoomKey;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::EgressStatus;
use starling_room_logic::results::is_stream_only;
use starling_runtime::clock;
use starling_runtime::ids::Ids;
use starling_runtime::journal::{EventFacts, EventKind};
use starling_webhooks::requested_webhooks;

/// LiveKit's event for a change of the status.
fn event_name(before: Option<AnnouncedState>, now: EgressStatus) -> &'static str {
    match before {
        None => "egress_started",
        Some(_) if now >= EgressStatus::EgressComplete => "egress_ended",
        Some(_) => "egress_updated",
    }
}

/// The body of a webhook. `id` is a unique `EV_…`; `created_at` is in seconds since the epoch.
pub(crate) fn webhook(event: &str, egress: lk::EgressInfo, id: String, created_at: i64) -> lk::WebhookEvent {
    lk::WebhookEvent { event: event.into(), egress_info: Some(egress), id, created_at, ..Default::default() }
}

impl EgressService {
    /// Records the event in the journal, and sends it as a webhook.
    pub(crate) fn send_webhook(&self, event: &str, egress: lk::EgressInfo, room: Option<RoomKey>) {
        let status = egress.status().as_str_name().trim_start_matches("EGRESS_").to_ascii_lowercase();
        let action = if egress.details == PAUSED { PAUSED.to_owned() } else { status };
        let why = Some(egress.error.clone()).filter(|error| !error.is_empty());
        let facts = EventFacts {
            room: Some(egress.room_name.as_str().into()),
            action: Some(action),
            why,
            ..Default::default()
        };
        let kind = if is_stream_only(&egress) { EventKind::Stream } else { EventKind::Recording };
        self.shared.journal.record(kind, facts);

        let created_at = clock::calendar().unix_ms / 1_000;
        let requested = egress.request.as_ref().map(requested_webhooks).unwrap_or_default();
        let requested = requested.iter().map(|webhook| webhook.url.clone()).collect();
        let event = webhook(event, reported(egress), Ids::random().sid("EV_"), created_at);
        self.shared.rooms.send_recording_webhook(&event, requested, room);
    }
}

impl EgressState {
    /// Sends a webhook if the status has changed since the last one.
    pub(crate) fn announce(&mut self, id: &str) {
        // The node that requested the composition sends the webhook.
        let Some(recording) = self.recordings.get_mut(id).filter(|recording| recording.requested_by.is_none()) else {
            return;
        };

        let now = (recording.egress.status(), recording.is_paused);
        let before = recording.announced.replace(now);
        if before != Some(now) {
            let event = event_name(before, now.0);
            let egress = Box::new(recording.egress.clone());
            let room = recording.webhook_room;
            self.effects.push_back(EgressEffect::SendWebhook { event, egress, room });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::state::tests::{ROOM, S, composed, info};
    use crate::state::webhooks::*;

    #[test]
    fn each_change_of_status_sends_one_webhook() {
        let mut state = EgressState::default();
        let webhooks = |state: &mut EgressState, now_ns| {
            let mut events = Vec::new();
            while let Some(effect) = state.poll_effect() {
                match effect {
                    EgressEffect::SendWebhook { event, egress, .. } => {
                        events.push(format!("{event} {}", egress.status().as_str_name()));
                    }
                    EgressEffect::StartRecorder { id, .. } => state.recorder_started(&id, Ok(()), now_ns),
                    EgressEffect::FinishRecorder { id, .. } => state.recorder_finished(&id, now_ns),
                    _ => {}
                }
            }

            events
        };

        state.record(ROOM, 0, info("a"), false, 0, S);
        assert_eq!(webhooks(&mut state, S), ["egress_started EGRESS_STARTING", "egress_updated EGRESS_ACTIVE"]);
        state.pause("a", true, 2 * S);
        assert_eq!(webhooks(&mut state, 2 * S), ["egress_updated EGRESS_ACTIVE"]);

        let moved = state.recordings()["a"].egress.clone();
        state.room_closed(ROOM, true, 3 * S);
        assert_eq!(webhooks(&mut state, 3 * S), Vec::<String>::new(), "the next host sends the webhooks");

        state.record(ROOM, 0, moved, false, 0, 4 * S);
        assert_eq!(webhooks(&mut state, 4 * S), Vec::<String>::new());
        state.stop("a", 5 * S);
        assert_eq!(webhooks(&mut state, 5 * S), ["egress_updated EGRESS_ENDING"]);

        state.composed("a", Ok(composed()), 6 * S);
        assert_eq!(webhooks(&mut state, 6 * S), ["egress_ended EGRESS_COMPLETE"]);
    }

    #[test]
    fn webhook_body_has_livekits_format() {
        let file = lk::FileInfo { filename: "r.mp4".into(), size: 7, ..Default::default() };
        let egress = lk::EgressInfo {
            egress_id: "EG_a".into(),
            room_name: "r".into(),
            status: EgressStatus::EgressComplete as i32,
            started_at: 1_800_000_000_000_000_000,
            file_results: vec![file],
            ..Default::default()
        };

        let body = serde_json::to_value(webhook("egress_ended", egress, "EV_b".into(), 1_800_000_060)).expect("JSON");
        let expected = serde_json::json!({
            "event": "egress_ended", "id": "EV_b", "createdAt": "1800000060",
            "egressInfo": {
                "egressId": "EG_a", "roomName": "r", "status": "EGRESS_COMPLETE", "startedAt": "1800000000000000000",
                "fileResults": [{ "filename": "r.mp4", "size": "7" }],
            },
        });
        assert_eq!(body, expected);
    }
}
