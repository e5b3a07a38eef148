//! The files of a recording's transcript.

use super::door::watcher::Watcher;
use super::refusal::Refusal;
use super::response::{open_to_pages, preflight};
use super::state::HttpState;
use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, Uri, header};
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use starling_egress::TranscriptFormat;
use std::sync::Arc;

/// Routes, also for pages of other origins.
pub(super) fn router() -> Router<Arc<HttpState>> {
    Router::new()
        .route("/recordings/{id}/transcript.json", get(file).options(preflight))
        .route("/recordings/{id}/transcript.vtt", get(file).options(preflight))
        .route("/recordings/{id}/transcript.txt", get(file).options(preflight))
        .layer(from_fn(open_to_pages))
}

/// The transcript of a recording, as far as it has come. Needs the same permission as the recording.
async fn file(
    State(state): State<Arc<HttpState>>,
    watcher: Watcher,
    uri: Uri,
    request_headers: HeaderMap,
) -> Result<Response, Refusal> {
    if watcher.recording.file_results.is_empty() {
        return Err(Refusal::Unknown("recording"));
    }

    let (format, content_type) = match uri.path().rsplit('.').next() {
        Some("json") => (TranscriptFormat::Json, "application/json"),
        Some("vtt") => (TranscriptFormat::Vtt, "text/vtt; charset=utf-8"),
        _ => (TranscriptFormat::Text, "text/plain; charset=utf-8"),
    };

    let text =
        state.rooms()?.egress().transcript_file(&watcher.id, format).await?.ok_or(Refusal::Unknown("transcript"))?;
    watcher.audit(&state, &request_headers, "transcript");

    let headers = [
        (header::CONTENT_TYPE, content_type),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    Ok((headers, text).into_response())
}
