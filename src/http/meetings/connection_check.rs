//! `POST /meet/check`: a token with which anybody can test whether their media reach the cluster.

use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use crate::http::{access, clock};
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use serde::Serialize;
use serde_json::json;
use starling_access::identity::random_identity;
use starling_protocol::token::{self, Claims, VideoGrants};
use std::sync::Arc;

/// The room of all checks. Names that people type are in lower case, so no meeting has it.
const ROOM: &str = "Connection check";
/// Checks at a time. It bounds the load that strangers can cause.
const CHECKS_MAX: u32 = 20;
/// Time for the join, seconds.
const VALIDITY_S: i64 = 60;

/// Access to the room of the checks.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(super) struct CheckAccess {
    token: String,
    /// The WebSocket URL.
    url: String,
}

/// Issues a token for the connection check, which receives nothing and sends no data.
pub(super) async fn begin(State(state): State<Arc<HttpState>>, headers: HeaderMap) -> Result<Response, Refusal> {
    if !state.meetings.offers_check {
        return Err(Refusal::Unknown("connection check: meetings.connection_check is off"));
    }

    let now = clock::now_s();
    let video = VideoGrants {
        room_join: true,
        room: ROOM.into(),
        can_subscribe: Some(false),
        can_publish_data: Some(false),
        can_publish_sources: vec!["microphone".into(), "camera".into()],
        ..VideoGrants::default()
    };
    let claims = Claims {
        sub: random_identity("check"),
        nbf: Some(now),
        exp: now + VALIDITY_S,
        video,
        room_config: Some(json!({ "max_participants": CHECKS_MAX })),
        ..Claims::default()
    };

    let keys = state.keys.get();
    let (key, secret) = keys.first().ok_or(Refusal::Starting)?;
    let token = token::sign(&claims, key, secret).map_err(|_| Refusal::Starting)?;
    Ok(json(StatusCode::OK, &json!(CheckAccess { token, url: access::websocket_url(&state, &headers) })))
}
