//! Routes for monitoring and load balancers: health, readiness, metrics, and a snapshot of the rooms.

use super::assets;
use super::door::{ListRooms, Permitted};
use super::refusal::Refusal;
use super::response::{json, text};
use super::state::HttpState;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use starling_media::command::{MediaCommand, WorkerSnapshot};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// Time limit for the answer of a media worker; without one, it is not in the snapshot.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(1);

/// `/`: `OK` for load balancers and clients, a start page for browsers.
pub(super) async fn health(State(state): State<Arc<HttpState>>, headers: HeaderMap) -> Response {
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut response = match (state.is_ready(), accept.contains("text/html")) {
        (false, _) => text(StatusCode::NOT_ACCEPTABLE, "Not Ready"),
        (true, true) => assets::landing(&state),
        (true, false) if state.disabling_fault().is_some() => text(StatusCode::NOT_ACCEPTABLE, "Not Ready"),
        (true, false) => text(StatusCode::OK, "OK"),
    };

    // Pages of other sites check this route before they connect.
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}

/// `/live`: the process runs.
pub(super) async fn live() -> Response {
    text(StatusCode::OK, "OK")
}

/// `/ready`: the node accepts sessions, and is neither draining nor out of service.
pub(super) async fn ready(State(state): State<Arc<HttpState>>) -> Response {
    if let Some(why) = state.disabling_fault().map(crate::health::describe) {
        return text(StatusCode::SERVICE_UNAVAILABLE, format!("node is out of service: {why}"));
    }

    match state.services() {
        Ok(_) if state.drains() => Refusal::Draining.response(),
        Ok(_) => text(StatusCode::OK, "OK"),
        // Load balancers must not close connections that the next process continues.
        Err(_) if state.has_handoff.load(Ordering::Acquire) => Refusal::Draining.response(),
        Err(refusal) => refusal.response(),
    }
}

/// Metrics in Prometheus's text format.
/// `/metrics`.
pub(super) async fn metrics(State(state): State<Arc<HttpState>>, headers: HeaderMap) -> Response {
    if !state.metrics_user.is_empty() {
        let expected = STANDARD.encode(format!("{}:{}", state.metrics_user, state.metrics_password.reveal()));
        let given = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        if given != Some(&format!("Basic {expected}")) {
            let challenge = [(header::WWW_AUTHENTICATE, HeaderValue::from_static("Basic realm=\"metrics\""))];
            return (StatusCode::UNAUTHORIZED, challenge, "user name and password required").into_response();
        }
    }

    match &state.metrics {
        Some(handle) => {
            handle.run_upkeep();
            text(StatusCode::OK, handle.render())
        }
        None => text(StatusCode::NOT_FOUND, "this process has another metrics recorder"),
    }
}

/// `/debug/rooms`: rooms, participants and media workers. Needs the grant roomList, except with the development key.
pub(super) async fn rooms(
    State(state): State<Arc<HttpState>>,
    permitted: Result<Permitted<ListRooms>, Refusal>,
) -> Result<Response, Refusal> {
    if !state.is_open_to_all() {
        // This route answers 401 for a missing grant, as the server API does.
        permitted
            .map_err(|refusal| if matches!(refusal, Refusal::Denied(_)) { Refusal::Permission } else { refusal })?;
    }

    let mut answer = serde_json::to_value(state.rooms()?.snapshot().await).unwrap_or_default();
    let mut workers = Vec::new();
    for worker in 0..state.media.worker_count() {
        workers.push(inspect(&state, worker).await);
    }
    answer["workers"] = serde_json::json!(workers);

    Ok(json(StatusCode::OK, &answer))
}

async fn inspect(state: &HttpState, worker: usize) -> Option<WorkerSnapshot> {
    let (reply, snapshot) = oneshot::channel();
    state.media.send(worker, MediaCommand::Inspect { reply }).ok()?;
    timeout(INSPECT_TIMEOUT, snapshot).await.ok()?.ok()
}
