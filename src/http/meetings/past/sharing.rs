//! The link to the page of a past meeting.

use super::bodies::{ShareRequest, SharedLink};
use super::sessions::Archive;
use crate::http::json_body::read_json;
use crate::http::meetings::authors::is_valid_share;
use crate::http::meetings::ownership::{LoggedIn, own_meeting};
use crate::http::meetings::refusal::MeetingRefusal;
use crate::http::meetings::user_audit::UserAudit;
use crate::http::pasted_links::encode;
use crate::http::recording_access::{self, is_link, lasting_link};
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde_json::json;
use starling_access::OwnerAction;
use starling_audit::AuditAction;
use starling_protocol::RoomName;
use starling_stored_meetings::{Share, StoredMeeting};
use std::sync::Arc;

/// Shares the page of a past meeting by a link.
pub(super) async fn share(
    State(state): State<Arc<HttpState>>,
    Path((room, id)): Path<(RoomName, String)>,
    audit: UserAudit,
    LoggedIn(user): LoggedIn,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let meeting = own_meeting(&state, &user, &room, OwnerAction::Manage).await?;
    let ShareRequest { complete } = read_json(&headers, &body)?;
    Archive::open(&state).await?.session(&meeting, &id)?;

    let stored = state.stored_meetings().await?;
    if meeting.share(&id).is_some() && valid_share(&state, &meeting, &id).is_none() {
        stored.unshare(&room, &id).await;
    }

    let new = Share { key: rand::random(), is_complete: complete, author: None };
    let share = stored.share(&room, &id, &user, new).await?;
    stored.store().await.map_err(Refusal::from)?;
    tracing::info!(room = room.as_str(), sid = id, "past meeting shared");
    audit.record(AuditAction::LinkCreated, &room, &id);

    Ok(json(StatusCode::OK, &json!(shared_path(&state, &meeting, &id, share)?)))
}

/// Withdraws the link to a past meeting, and all links to its recordings.
pub(super) async fn unshare(
    State(state): State<Arc<HttpState>>,
    Path((room, id)): Path<(RoomName, String)>,
    audit: UserAudit,
    LoggedIn(user): LoggedIn,
) -> Result<Response, MeetingRefusal> {
    let meeting = own_meeting(&state, &user, &room, OwnerAction::Manage).await?;
    let session = Archive::open(&state).await?.session(&meeting, &id)?;
    let stored = state.stored_meetings().await?;
    stored.unshare(&room, &id).await;
    recording_access::unshare(&state, session.recording_ids()).await?;
    stored.store().await.map_err(Refusal::from)?;
    audit.record(AuditAction::LinkWithdrawn, &room, &id);

    tracing::info!(room = room.as_str(), sid = id, "past meeting no longer shared");
    Ok(json(StatusCode::OK, &json!({ "done": "withdrawn" })))
}

/// The owner's page.
pub(super) fn page_path(meeting: &StoredMeeting, id: &str) -> String {
    format!("/p/{}/{id}", encode(&meeting.room))
}

pub(super) fn shared_path(
    state: &HttpState,
    meeting: &StoredMeeting,
    id: &str,
    share: Share,
) -> Result<SharedLink, Refusal> {
    let path = format!("{}/{}", page_path(meeting, id), lasting_link(state, &subject(id, share))?);
    Ok(SharedLink { path, complete: share.is_complete })
}

pub(super) async fn share_of_link(
    state: &HttpState,
    room: &RoomName,
    id: &str,
    link: &str,
) -> Result<(StoredMeeting, Share), Refusal> {
    state.require_confirmed().await?;
    let meeting = state.stored_meetings().await?.get(room);
    let share = meeting.as_ref().and_then(|it| valid_share(state, it, id));
    let share = share.filter(|share| is_link(state, link, &subject(id, *share)));
    meeting.zip(share).ok_or(Refusal::Unknown("past meeting"))
}

pub(super) fn valid_share(state: &HttpState, meeting: &StoredMeeting, id: &str) -> Option<Share> {
    meeting.share(id).filter(|share| is_valid_share(state, meeting, share))
}

fn subject(id: &str, share: Share) -> String {
    format!("{id} {}", share.key)
}
