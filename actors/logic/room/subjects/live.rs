//! The signs "Live" and "Recording" of the meeting page. LiveKit's `active_recording` is set for both, so the pages request the
//! difference and receive its changes. It is derived from the room's egresses, which continue on the next host.

use crate::recording::results::{Output, is_stream_only, outputs};
use crate::state::members::Members;
use crate::subjects::recordings::Recordings;
use starling_meeting::Meeting;
use starling_meeting::room_replies::LiveState;
use starling_protocol::livekit as lk;

fn has_streams(info: &lk::EgressInfo) -> bool {
    outputs(info).any(Output::is_live) || is_stream_only(info)
}

fn is_live(info: &lk::EgressInfo) -> bool {
    outputs(info).any(Output::is_on_air)
}

pub(crate) fn live_state(recordings: &Recordings, members: &Members) -> LiveState {
    let writes = |it: &lk::EgressInfo| !has_streams(it) || outputs(it).any(Output::is_kept);
    LiveState {
        has_streams: recordings.running().values().any(has_streams),
        live: recordings.at_work().any(is_live),
        recording: members.counts().recorders > 0 || recordings.at_work().any(writes),
    }
}

/// Sends the pages a changed state. A room without streams sends none: there `active_recording` is exact, and the clients of other
/// applications should not receive a message for each recording.
/// Returns whether the meeting has an event to send.
pub(crate) fn announce(announced: &mut LiveState, state: LiveState, meeting: &mut Meeting) -> bool {
    let before = std::mem::replace(announced, state);
    let is_news = state != before && (state.has_streams || before.has_streams);
    if is_news {
        meeting.announce_live_state(state);
    }
    is_news
}
