//! The watch link of a webinar. It exists before any stream, and leads to the one that is running.

use crate::http::access::query;
use crate::http::clock;
use crate::http::egress_facts::started_ns;
use crate::http::other_nodes::other_nodes;
use crate::http::pasted_links::encode;
use crate::http::recording_access::{for_viewers, is_link, lasting_link, short_link};
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::extract::{Path, State};
use axum::http::{StatusCode, Uri};
use axum::response::Response;
use serde::Serialize;
use serde_json::json;
use starling_protocol::RoomName;
use starling_stored_meetings::StoredMeeting;
use std::sync::Arc;

/// A webinar, for its watch page.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct WebinarStream {
    title: Option<String>,
    /// Seconds since the epoch.
    next_start: Option<i64>,
    /// Whether the last date of its schedule has passed.
    over: bool,
    /// Path of the HLS playlist, while the webinar is live.
    playlist: Option<String>,
}

/// `/w/ROOM/LINK`, if the meeting is a webinar.
pub(crate) fn watch_path(state: &HttpState, meeting: &StoredMeeting) -> Result<Option<String>, Refusal> {
    let path = || Ok(format!("/w/{}/{}", encode(&meeting.room), lasting_link(state, &subject(meeting))?));
    meeting.settings().is_webinar.then(path).transpose()
}

/// Title, next start and running stream of a webinar, with its watch link.
pub(super) async fn stream(
    State(state): State<Arc<HttpState>>,
    Path(room): Path<RoomName>,
    uri: Uri,
) -> Result<Response, Refusal> {
    let meeting = webinar(&state, &room, &uri).await?;
    let stream = state.meetings.streams.of_room(state.rooms()?, &room).await?;
    let own = stream.filter(|info| meeting.took_place_in(&info.room_id, started_ns(info) / 1_000_000));
    let id = own.map(|info| info.egress_id);
    let playlist = |id| Ok::<_, Refusal>(format!("/hls/{id}/{}/index.m3u8", short_link(&state, &for_viewers(id))?));
    let schedule = meeting.schedule();
    let next_start = schedule.as_ref().and_then(|schedule| schedule.next_start(clock::now_s()));

    let answer = WebinarStream {
        title: meeting.title().map(str::to_owned),
        next_start,
        over: schedule.is_some() && next_start.is_none(),
        playlist: id.as_deref().map(playlist).transpose()?,
    };
    Ok(json(StatusCode::OK, &json!(answer)))
}

/// The nodes at which a webinar's watch page continues when its own has died.
pub(super) async fn nodes(
    State(state): State<Arc<HttpState>>,
    Path(room): Path<RoomName>,
    uri: Uri,
) -> Result<Response, Refusal> {
    webinar(&state, &room, &uri).await?;
    other_nodes(&state)
}

async fn webinar(state: &HttpState, room: &RoomName, uri: &Uri) -> Result<StoredMeeting, Refusal> {
    state.require_confirmed().await?;
    let link = query(uri).remove("link").unwrap_or_default();
    let meeting = state.stored_meetings().await?.get(room);
    meeting
        .filter(|it| it.settings().is_webinar && is_link(state, &link, &subject(it)))
        .ok_or(Refusal::Unknown("webinar"))
}

fn subject(meeting: &StoredMeeting) -> String {
    format!("watch {} {} {}", meeting.created_ms(), meeting.links_withdrawn_s, meeting.room)
}
