//! Changes by which a host becomes the owner of a room's name.

use super::presence::recorded_report;
use super::refusal::MeetingRefusal;
use super::settings::origin;
use crate::http::door::standing::running_meeting;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use starling_access::Venue;
use starling_node::RoomCall;
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_stored_meetings::{Change, SeenRoom, StoredMeeting};

/// Changes the meeting of a room. If the room has none, it gets one that belongs to `owner`, without a running room of other people.
pub(super) async fn change_or_claim(
    state: &HttpState,
    room: &RoomName,
    owner: Option<String>,
    change: Change,
) -> Result<StoredMeeting, MeetingRefusal> {
    let stored = state.stored_meetings().await?;
    let foreign_room = match &owner {
        Some(owner) if stored.get(room).is_none() => room_of_others(state, room, owner).await?,
        _ => None,
    };
    Ok(stored.change(room, origin(owner), &Change { foreign_room, ..change }).await?)
}

/// Makes a user the owner of a free name.
///
/// # Errors
/// [`MeetingRefusal`] at a limit of meetings, and if a colleague at another node was faster.
pub(super) async fn claim(state: &HttpState, room: &RoomName, account: &str) -> Result<(), MeetingRefusal> {
    change_or_claim(state, room, Some(account.to_owned()), Change::default()).await?;
    let meeting = state.stored_meetings().await?.get(room);
    if meeting.is_some_and(|meeting| meeting.owner() == Some(account)) {
        Ok(())
    } else {
        Err(MeetingRefusal::LinkRequired)
    }
}

/// Whether an application is using the name that the meeting's owner has typed.
pub(super) async fn has_foreign_room(state: &HttpState, meeting: &StoredMeeting) -> Result<bool, Refusal> {
    if meeting.owner().is_none() || meeting.is_reserved() {
        return Ok(false);
    }
    let realm = running_meeting(state, &meeting.room).await?.and_then(|running| running.realm);
    Ok(Venue { realm, ..Venue::default() }.is_foreign())
}

/// The running room with this name, unless nobody but this account has been in it.
async fn room_of_others(state: &HttpState, name: &RoomName, account: &str) -> Result<Option<SeenRoom>, Refusal> {
    let answer = state.rooms()?.call(name, RoomCall::Room).await?;
    let Some(room) = answer.message::<lk::Room>() else { return Ok(None) };

    let report = recorded_report(state, name).await?;
    if report.is_some_and(|report| report.participants.iter().all(|stay| stay.account == account)) {
        return Ok(None);
    }
    Ok(Some(SeenRoom { sid: room.sid, created_s: room.creation_time, breakout: 0 }))
}
