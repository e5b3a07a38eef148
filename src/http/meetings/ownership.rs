//! The user behind a request of the start page, and the meetings that the policy opens to that user.

use super::login::logged_in;
use super::refusal::MeetingRefusal;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use starling_access::{OwnerAction, OwnerRefusal, User};
use starling_protocol::RoomName;
use starling_stored_meetings::StoredMeeting;
use std::sync::Arc;

/// Extractor for the user who has logged in, in a request from the page's own origin.
#[derive(Debug)]
pub(super) struct LoggedIn(pub(super) User);

impl FromRequestParts<Arc<HttpState>> for LoggedIn {
    type Rejection = MeetingRefusal;

    async fn from_request_parts(parts: &mut Parts, state: &Arc<HttpState>) -> Result<Self, MeetingRefusal> {
        let user = logged_in(state, &parts.headers)?;
        state.require_confirmed().await?;
        Ok(Self(user))
    }
}

/// The meeting of a room, if the user may do this with it.
pub(super) async fn own_meeting(
    state: &HttpState,
    user: &User,
    room: &RoomName,
    action: OwnerAction,
) -> Result<StoredMeeting, MeetingRefusal> {
    let meeting = state.stored_meetings().await?.get(room).ok_or(Refusal::Unknown("meeting"))?;
    permit(user, &meeting, action)?;
    Ok(meeting)
}

pub(super) fn permit(user: &User, meeting: &StoredMeeting, action: OwnerAction) -> Result<(), MeetingRefusal> {
    meeting.relation(user).permit(action).map_err(|refusal| match refusal {
        OwnerRefusal::Hidden => Refusal::Unknown("meeting").into(),
        OwnerRefusal::OwnerOnly => MeetingRefusal::OwnerOnly,
    })
}
