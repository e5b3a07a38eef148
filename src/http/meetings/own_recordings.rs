//! `/meet/recordings`: the recordings of the meetings of the user who has logged in.

use super::ownership::{LoggedIn, permit};
use super::refusal::MeetingRefusal;
use crate::http::egress_facts::{NS_PER_S, RecordingState, duration_s, started_ns, status};
use crate::http::recording_access::owner_link;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::transcripts::repeat_transcript;
use crate::http::watch;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use serde_json::{Value, json};
use starling_access::{OwnerAction, User};
use starling_egress::EgressFilter;
use starling_meeting::breakouts::main_room_or_self;
use starling_protocol::RoomName;
use starling_protocol::livekit::EgressInfo;
use starling_room_logic::results::has_file;
use starling_stored_meetings::StoredMeeting;
use std::sync::Arc;

/// Lists the recordings, the newest first.
pub(super) async fn list(
    State(state): State<Arc<HttpState>>,
    LoggedIn(user): LoggedIn,
) -> Result<Response, MeetingRefusal> {
    let meetings = state.stored_meetings().await?.of_user(&user);
    let all = state.rooms()?.recordings(&EgressFilter::default()).await.map_err(Refusal::from)?;
    let mut own: Vec<_> = all
        .iter()
        .filter(|info| has_file(info))
        .filter_map(|info| Some((info, meeting_of(info, &meetings)?)))
        .collect();
    own.sort_by_key(|(info, _)| std::cmp::Reverse(started_ns(info)));

    let mut recordings = Vec::new();
    for (info, meeting) in own {
        recordings.push(body(&state, info, meeting)?);
    }
    Ok(json(StatusCode::OK, &json!({ "recordings": recordings })))
}

/// Requests the missing parts of a transcript, for the recording's owner.
pub(super) async fn transcribe(
    State(state): State<Arc<HttpState>>,
    Path(id): Path<String>,
    LoggedIn(user): LoggedIn,
) -> Result<Response, MeetingRefusal> {
    own_recording(&state, &user, &id, OwnerAction::Manage).await?;
    repeat_transcript(&state, &id).await?;
    Ok(json(StatusCode::OK, &json!({ "done": "requested" })))
}

/// A recording of a past meeting, if the user may do this with it.
pub(super) async fn own_recording(
    state: &HttpState,
    user: &User,
    id: &str,
    action: OwnerAction,
) -> Result<EgressInfo, MeetingRefusal> {
    let meetings = state.stored_meetings().await?.of_user(user);
    let info = watch::find(state.rooms()?, id).await?.ok_or(Refusal::Unknown("recording"))?;
    permit(user, meeting_of(&info, &meetings).ok_or(Refusal::Unknown("recording"))?, action)?;
    Ok(info)
}

/// The meeting to which a recording belongs. Other rooms with the same name are those of other people.
fn meeting_of<'a>(info: &EgressInfo, meetings: &'a [StoredMeeting]) -> Option<&'a StoredMeeting> {
    let room = main_room_or_self(RoomName::from_ref(&info.room_name));
    meetings.iter().find(|it| it.room == room && it.took_place_in(&info.room_id, started_ns(info) / 1_000_000))
}

fn body(state: &HttpState, info: &EgressInfo, meeting: &StoredMeeting) -> Result<Value, Refusal> {
    let id = &info.egress_id;
    let status = status(info);
    let path = match status {
        RecordingState::Failed => None,
        _ => Some(format!("/r/{id}/{}", owner_link(state, id, meeting)?)),
    };

    Ok(json!({
        "id": info.egress_id,
        "room": meeting.room,
        "title": meeting.settings().title.unwrap_or_else(|| meeting.room.to_string()),
        "started_at": started_ns(info) / NS_PER_S,
        "duration_s": duration_s(info),
        "status": status,
        "path": path,
    }))
}
