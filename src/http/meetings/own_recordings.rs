//! `/meet/recordings`: the recordings of the meetings of the user who has logged in.

use super::login::owner;
use super::refusal::MeetingRefusal;
use crate::http::egress_facts::{NS_PER_S, duration_s, has_file, started_ns, status};
use crate::http::recording_access::{for_owner, is_unshared, short_link};
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::transcripts::repeat_transcript;
use crate::http::watch;
use crate::stored_meetings::StoredMeeting;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde_json::{Value, json};
use starling_egress::EgressFilter;
use starling_meeting::breakouts::main_room;
use starling_protocol::livekit::EgressInfo;
use std::sync::Arc;

/// Lists the recordings, the newest first.
pub(super) async fn list(State(state): State<Arc<HttpState>>, headers: HeaderMap) -> Result<Response, MeetingRefusal> {
    let owner = owner(&state, &headers)?;
    let meetings = state.stored_meetings().await?.of_owner(&owner);
    let all = state.services()?.rooms.recordings(EgressFilter::default()).await.map_err(Refusal::from)?;
    let mut own: Vec<_> = all.iter().filter_map(|info| Some((info, meeting_of(info, &meetings)?))).collect();
    own.sort_by_key(|(info, _)| std::cmp::Reverse(started_ns(info)));
    let mut recordings = Vec::new();
    for (info, meeting) in own {
        recordings.push(body(&state, info, meeting).await?);
    }
    Ok(json(StatusCode::OK, &json!({ "recordings": recordings })))
}

/// Requests the missing parts of a transcript, for the recording's owner.
pub(super) async fn transcribe(
    State(state): State<Arc<HttpState>>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Response, MeetingRefusal> {
    own_recording(&state, &headers, &id).await?;
    repeat_transcript(&state, &id).await?;
    Ok(json(StatusCode::OK, &json!({ "done": "requested" })))
}

/// A recording of a past meeting of the user who has logged in.
pub(super) async fn own_recording(
    state: &HttpState,
    headers: &HeaderMap,
    id: &str,
) -> Result<EgressInfo, MeetingRefusal> {
    let owner = owner(state, headers)?;
    let meetings = state.stored_meetings().await?.of_owner(&owner);
    let is_own = |info: &EgressInfo| {
        let room = main_room(&info.room_name).map_or(info.room_name.as_str(), |(main, _)| main);
        meetings.iter().any(|it| it.room == room && it.took_place_in(&info.room_id, started_ns(info) / 1_000_000))
    };
    Ok(watch::find(&*state.services()?.rooms, id).await?.filter(is_own).ok_or(Refusal::Unknown("recording"))?)
}

/// The meeting of which a file is recorded. Earlier recordings of a room with the same name are those of other people.
fn meeting_of<'a>(info: &EgressInfo, meetings: &'a [StoredMeeting]) -> Option<&'a StoredMeeting> {
    let room = main_room(&info.room_name).map_or(info.room_name.as_str(), |(main, _)| main);
    meetings.iter().find(|it| has_file(info) && it.room == room && it.created_ms() <= started_ns(info) / 1_000_000)
}

async fn body(state: &HttpState, info: &EgressInfo, meeting: &StoredMeeting) -> Result<Value, Refusal> {
    let (id, status) = (&info.egress_id, status(info));
    let path = match status {
        "failed" => None,
        _ if is_unshared(state, id).await? => Some(format!("/r/{id}/{}", short_link(state, &for_owner(id, meeting))?)),
        _ => Some(watch::recording_path(state, id)?),
    };
    Ok(json!({
        "id": info.egress_id,
        "room": meeting.room,
        "title": meeting.settings().title.unwrap_or_else(|| meeting.room.clone()),
        "started_at": started_ns(info) / NS_PER_S,
        "duration_s": duration_s(info),
        "status": status,
        "path": path,
    }))
}
