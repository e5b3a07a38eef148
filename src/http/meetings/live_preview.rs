//! Whether a room is recorded or streamed, for people who are about to enter it.

use super::join::{entitlement, entitlement_by_jwt};
use super::refusal::MeetingRefusal;
use super::settings::ask_room;
use crate::http::clock;
use crate::http::json_body::read_json;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::Deserialize;
use starling_meeting::method::LiveMethod;
use starling_meeting::room_replies::LivePreview;
use starling_protocol::RoomName;
use starling_runtime::calls::Unavailable;
use std::sync::Arc;

#[derive(Default, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(optional_fields))]
pub(super) struct PreviewRequest {
    #[cfg_attr(test, ts(as = "String"))]
    room: RoomName,
    link: Option<String>,
    jwt: Option<String>,
}

/// Whether a meeting that the user may join is recorded or streamed.
pub(super) async fn before_join(
    State(state): State<Arc<HttpState>>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<Response, MeetingRefusal> {
    let PreviewRequest { room, link, jwt } = read_json(&headers, &body)?;
    if room.is_empty() {
        return Err(Refusal::NoRoom.into());
    }

    state.limits.get().check_room_name(&room).map_err(Refusal::from)?;
    if let Some(jwt) = jwt {
        entitlement_by_jwt(&state, &room, &jwt, clock::now_s()).await?;
    } else if !state.is_open_to_all() {
        entitlement(&state, &headers, &room, link.as_deref(), clock::now_s()).await?;
    }

    Ok(json(StatusCode::OK, &serde_json::json!(of_room(&state, &room).await?)))
}

/// A room that does not exist is neither recorded nor streamed.
pub(super) async fn of_room(state: &HttpState, room: &RoomName) -> Result<LivePreview, Refusal> {
    let Some(reply) = ask_room(state, room, LiveMethod::State.into(), &serde_json::json!({})).await? else {
        return Ok(LivePreview::default());
    };
    serde_json::from_slice(reply.body.as_ref())
        .map_err(|_| Unavailable::new("the room does not report its state").into())
}
