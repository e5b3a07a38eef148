//! Routes that exist only in development mode (tokens for the meeting page) or with test switches (faults).

use super::response::{json, text};
use super::state::HttpState;
use super::{access, clock};
use axum::body::Bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::Response;
use serde::Deserialize;
use starling_media::command::{Impairment, MediaCommand};
use starling_protocol::token::{self, Claims, VideoGrants};
use starling_protocol::{ParticipantIdentity, RoomName};
use starling_rooms::RelocateError;
use std::sync::Arc;

/// Validity of a token for the meeting page, seconds; the default of LiveKit's SDKs.
const TOKEN_SECONDS: i64 = 6 * 3_600;

/// Request for a token.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct TokenRequest {
    room: RoomName,
    identity: ParticipantIdentity,
    name: String,
}

/// Middleware that hides a route from a development node with API keys of its own.
pub(super) async fn require_development_key(
    State(state): State<Arc<HttpState>>,
    request: Request,
) -> Result<Request, StatusCode> {
    if state.is_open_to_all() { Ok(request) } else { Err(StatusCode::NOT_FOUND) }
}

/// Issues a token to anybody.
/// `GET /meet/token?room=R&identity=I&name=N`.
pub(super) async fn token_by_query(State(state): State<Arc<HttpState>>, uri: Uri, headers: HeaderMap) -> Response {
    let query = access::query(&uri);
    let text = |name: &str| query.get(name).cloned().unwrap_or_default();
    answer(
        &state,
        &headers,
        TokenRequest { room: text("room").into(), identity: text("identity").into(), name: text("name") },
    )
}

/// `POST /meet/token` with the same fields as JSON.
pub(super) async fn token_by_body(State(state): State<Arc<HttpState>>, headers: HeaderMap, body: Bytes) -> Response {
    match serde_json::from_slice(&body) {
        Ok(request) => answer(&state, &headers, request),
        Err(error) => text(StatusCode::BAD_REQUEST, format!("body is not JSON with room, identity and name: {error}")),
    }
}

fn answer(state: &HttpState, headers: &HeaderMap, request: TokenRequest) -> Response {
    if request.room.is_empty() || request.identity.is_empty() {
        return text(StatusCode::BAD_REQUEST, "room and identity are required");
    }

    let checks = [
        state.limits.get().check_room_name(&request.room),
        state.limits.get().check_identity(&request.identity),
        state.limits.get().check_name(&request.name),
    ];
    if let Some(error) = checks.into_iter().find_map(Result::err) {
        return text(StatusCode::BAD_REQUEST, error.to_string());
    }

    let now = clock::now_s();
    let claims = Claims {
        sub: request.identity,
        name: request.name,
        nbf: Some(now),
        exp: now + TOKEN_SECONDS,
        video: VideoGrants {
            room_join: true,
            room: request.room,
            room_record: true,
            can_update_own_metadata: Some(true),
            ..VideoGrants::default()
        },
        ..Claims::default()
    };

    let signed = state.keys.get().first().map(|(key, secret)| token::sign(&claims, key, secret));
    let Some(Ok(token)) = signed else { return text(StatusCode::INTERNAL_SERVER_ERROR, "token cannot be signed") };
    json(StatusCode::OK, &serde_json::json!({ "token": token, "url": access::websocket_url(state, headers) }))
}

/// `POST /debug/impair` with an [`Impairment`] as JSON: all media workers drop packets accordingly.
pub(super) async fn impair(State(state): State<Arc<HttpState>>, body: Bytes) -> Response {
    let impairment: Impairment = match serde_json::from_slice(&body) {
        Ok(impairment) => impairment,
        Err(error) => return text(StatusCode::BAD_REQUEST, format!("body is not an impairment: {error}")),
    };
    for worker in 0..state.media.worker_count() {
        if let Err(error) = state.media.send(worker, MediaCommand::Impair { impairment }) {
            return text(StatusCode::SERVICE_UNAVAILABLE, error.to_string());
        }
    }

    text(StatusCode::OK, "OK")
}

/// `POST /debug/crash?room=R`: the actor of the room panics.
pub(super) async fn crash(State(state): State<Arc<HttpState>>, uri: Uri) -> Response {
    match (access::query(&uri).get("room"), state.services()) {
        (Some(room), Ok(services)) => {
            services.rooms.crash_room(RoomName::from_ref(room)).await;
            text(StatusCode::OK, "OK")
        }
        (None, _) => text(StatusCode::BAD_REQUEST, "room is required"),
        (_, Err(refusal)) => refusal.response(),
    }
}

/// Body of `/debug/move`.
#[derive(Debug, Deserialize)]
struct MoveRequest {
    room: RoomName,
    worker: usize,
}

/// `POST /debug/move` with room and worker as JSON: moves the media of the room to that worker.
pub(super) async fn relocate(State(state): State<Arc<HttpState>>, body: Bytes) -> Response {
    let request: MoveRequest = match serde_json::from_slice(&body) {
        Ok(request) => request,
        Err(error) => return text(StatusCode::BAD_REQUEST, format!("body is not JSON with room and worker: {error}")),
    };

    let services = match state.services() {
        Ok(services) => services,
        Err(refusal) => return refusal.response(),
    };
    match services.rooms.relocate(&request.room, request.worker).await {
        Ok(done) => {
            let answer = serde_json::json!({ "moved": done.moved.len(), "lost": done.lost.len() });
            json(StatusCode::OK, &answer)
        }
        Err(error @ (RelocateError::NoRoom | RelocateError::NoWorker { .. })) => {
            text(StatusCode::NOT_FOUND, error.to_string())
        }
        Err(error @ RelocateError::Media(_)) => text(StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
    }
}
