//! Control of running recordings: stop, pause, resume, layout.
//!
//! A pause ends the recorder, whose log ends with the event `Paused`. Another recorder continues under the next epoch.

use crate::effect::EgressEffect;
use crate::recording::Recording;
use crate::state::EgressState;
use starling_room_logic::{RecordingControl, set_layout};

/// `EgressInfo.details` of a paused recording: LiveKit has no status for it.
pub const PAUSED: &str = "paused";

impl EgressState {
    /// Applies a change that the room has accepted.
    pub(crate) fn control(&mut self, id: &str, control: &RecordingControl, now_ns: i64) {
        match control {
            RecordingControl::Stop => self.stop(id, now_ns),
            RecordingControl::Pause => self.pause(id, true, now_ns),
            RecordingControl::Resume => self.pause(id, false, now_ns),
            RecordingControl::UpdateStream(change) => self.update_stream(id, change, now_ns),
            RecordingControl::UpdateLayout { layout } => {
                // The room has refused unknown layouts.
                if self.count_update(id).is_some_and(|recording| set_layout(&mut recording.egress, layout).is_ok()) {
                    self.publish_change(id, now_ns);
                    self.effects.push_back(EgressEffect::UpdateLayout { id: id.into() });
                }
            }
        }
    }

    /// Counts an update from the room, and returns the recording if it runs.
    pub(crate) fn count_update(&mut self, id: &str) -> Option<&mut Recording> {
        let recording = self.recordings.get_mut(id).filter(|recording| recording.room.is_some())?;
        recording.updates = recording.updates.saturating_add(1);
        Some(recording)
    }

    /// Pauses or resumes a recording.
    pub(crate) fn pause(&mut self, id: &str, is_paused: bool, now_ns: i64) {
        let wanted = self
            .recordings
            .get_mut(id)
            .filter(|recording| recording.room.is_some() && recording.is_paused != is_paused);
        let Some(recording) = wanted else { return };

        recording.is_paused = is_paused;
        recording.egress.details = if is_paused { PAUSED.into() } else { String::new() };
        let has_recorder = recording.has_recorder;
        self.publish_change(id, now_ns);

        // If the last recorder is still writing, `recorder_finished` starts the next one.
        if is_paused && has_recorder {
            self.effects.push_back(EgressEffect::FinishRecorder { id: id.into(), is_paused: true });
        } else if !is_paused && !has_recorder {
            self.start_recorder(id, now_ns);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::state::control::*;
    use crate::state::tests::{ROOM, S, drive, info, status};
    use starling_media::id::RoomKey;
    use starling_protocol::livekit as lk;
    use starling_protocol::livekit::EgressStatus;
    use starling_protocol::livekit::egress_info::Request;

    #[test]
    fn pause_ends_the_recorder_and_resume_starts_another() {
        let mut state = EgressState::default();
        state.set_slots(1);
        state.record(ROOM, 0, info("a"), false, 0, 100 * S);
        drive(&mut state, 100 * S);
        state.pause("a", true, 110 * S);
        assert_eq!(state.recordings()["a"].egress.details, PAUSED);
        assert_eq!(drive(&mut state, 110 * S), ["finish"]);

        state.tick(111 * S);
        assert_eq!(drive(&mut state, 111 * S), Vec::<String>::new());

        // The room arrives from another node with its recording paused.
        let egress = state.recordings()["a"].egress.clone();
        state.record(RoomKey(8), 0, egress, true, 0, 120 * S);
        assert_eq!(drive(&mut state, 120 * S), Vec::<String>::new());

        state.pause("a", false, 130 * S);
        assert_eq!(drive(&mut state, 130 * S), ["start 130"]);
        assert_eq!(
            (state.recordings()["a"].egress.details.as_str(), status(&state, "a")),
            ("", EgressStatus::EgressActive)
        );

        // Resumed before the recorder has ended.
        state.pause("a", true, 140 * S);
        state.pause("a", false, 140 * S);
        assert_eq!(drive(&mut state, 140 * S), ["finish", "start 140"]);

        state.pause("a", true, 150 * S);
        state.stop("a", 150 * S);
        assert_eq!(drive(&mut state, 150 * S), ["finish", "finish", "compose a"]);
    }

    #[test]
    fn new_layout_reaches_the_recorder_and_the_request() {
        let mut state = EgressState::default();
        let request = lk::RoomCompositeEgressRequest { room_name: "room".into(), ..Default::default() };
        let egress = lk::EgressInfo { request: Some(Request::RoomComposite(request)), ..info("a") };
        state.record(ROOM, 0, egress, false, 0, 100 * S);
        drive(&mut state, 100 * S);

        for layout in ["pyramid", "speaker-dark"] {
            state.control("a", &RecordingControl::UpdateLayout { layout: layout.into() }, 101 * S);
        }
        assert_eq!(drive(&mut state, 101 * S), ["layout a"]);

        let Some(Request::RoomComposite(request)) = &state.recordings()["a"].egress.request else {
            panic!("not a room's recording")
        };
        assert_eq!(request.layout, "speaker-dark");
    }
}
