//! The facts about a recording that the policy needs.

use super::standing::standing_of;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use starling_access::{Action, Caller, Object, Recording};
use starling_integrations::bigbluebutton::is_meeting_room;
use starling_meeting::breakouts::{main_room, main_room_or_self};
use starling_protocol::RoomName;
use starling_protocol::livekit::EgressInfo;

/// The facts that the recording itself has.
pub(crate) fn recording_facts(recording: &EgressInfo) -> Recording<'_> {
    // A recording has no start until its first packet.
    let started_ns = if recording.started_at > 0 { recording.started_at } else { recording.updated_at };
    Recording {
        room: &recording.room_name,
        room_sid: &recording.room_id,
        started_ms: started_ns / 1_000_000,
        is_of_breakout_room: main_room(RoomName::from_ref(&recording.room_name)).is_some(),
        is_of_integration: is_meeting_room(RoomName::from_ref(&recording.room_name)),
        ..Recording::default()
    }
}

/// Asks the policy whether the holder of a token may read a recording.
///
/// # Errors
/// [`Refusal`] with the policy's reason, or if the facts are not available.
pub(crate) async fn check_recording(
    state: &HttpState,
    caller: &Caller,
    recording: &EgressInfo,
    is_unshared: bool,
) -> Result<(), Refusal> {
    let mut caller = caller.clone();
    let mut facts = Recording { is_unshared, ..recording_facts(recording) };
    if caller.claims.video.only_room {
        let main = main_room_or_self(&facts.room.into());
        facts.has_owner = state.stored_meetings().await?.get(&main).is_some_and(|meeting| meeting.owner().is_some());
    }

    if facts.has_owner && !caller.has_meeting_role() {
        caller.standing = standing_of(state, &caller.claims).await?;
    }
    Ok(caller.may(Action::ReadRecording, Object::Recording(facts))?)
}
