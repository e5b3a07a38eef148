//! The check that a meeting belongs to the user who has logged in.

use super::login::owner;
use super::refusal::MeetingRefusal;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use crate::stored_meetings::StoredMeeting;
use axum::http::HeaderMap;

/// The meeting of a room, if it belongs to the user who has logged in.
pub(super) async fn own_meeting(
    state: &HttpState,
    headers: &HeaderMap,
    room: &str,
) -> Result<StoredMeeting, MeetingRefusal> {
    let owner = owner(state, headers)?;
    let meeting = state.stored_meetings().await?.get(room);
    Ok(meeting.filter(|meeting| meeting.owner() == Some(&owner)).ok_or(Refusal::Unknown("meeting"))?)
}
