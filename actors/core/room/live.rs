//! The signs "Live" and "Recording" of the meeting page. LiveKit's `active_recording` is set for both, so the pages request the
//! difference and receive its changes. It is derived from the room's egresses, which continue on the next host.

use crate::recording::streams;
use crate::room::RoomState;
use serde::Serialize;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::stream_info::Status;
use std::time::Instant;

/// Path of the pages' request for the [`LiveState`].
pub(super) const LIVE_STATE_PATH: &str = "live/state";
/// Type of the event with a changed [`LiveState`].
const EVENT: &str = "live";

/// Summary of a room's egresses for all participants; it names no destination.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(super) struct LiveState {
    /// Whether an egress has outputs other than files, also while it starts.
    has_streams: bool,
    /// Whether an active egress sends to a server or as HLS.
    live: bool,
    /// Whether an active egress writes a file, or a recorder is in the room.
    recording: bool,
}

fn has_streams(info: &lk::EgressInfo) -> bool {
    !info.stream_results.is_empty()
        || !info.segment_results.is_empty()
        || !info.image_results.is_empty()
        || (info.file_results.is_empty() && streams::stream_urls(info).is_some())
}

fn is_live(info: &lk::EgressInfo) -> bool {
    !info.segment_results.is_empty() || info.stream_results.iter().any(|result| result.status() == Status::Active)
}

impl RoomState {
    pub(super) fn live_state(&self) -> LiveState {
        let mut state = LiveState { recording: self.members.counts().recorders > 0, ..LiveState::default() };
        for (id, info) in &self.room.recordings {
            let has_streams = has_streams(info);
            state.has_streams |= has_streams;
            if info.status() == lk::EgressStatus::EgressActive && !self.room.paused.contains(id) {
                state.live |= is_live(info);
                state.recording |= !has_streams || !info.file_results.is_empty() || !info.image_results.is_empty();
            }
        }
        state
    }

    /// Sends the pages a changed state. A room without streams sends none: there `active_recording` is exact, and the clients of other
    /// applications should not receive a message for each recording.
    pub(super) fn announce_live_state(&mut self, now: Instant) {
        if self.closed || (self.room.recordings.is_empty() && !self.announced_live.has_streams) {
            return;
        }
        let state = self.live_state();
        let before = std::mem::replace(&mut self.announced_live, state);
        if state != before && (state.has_streams || before.has_streams) {
            self.meeting.announce(EVENT, &state);
            self.apply_meeting_effects(now);
        }
    }
}
