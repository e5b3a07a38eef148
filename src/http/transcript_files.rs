//! The files of a recording's transcript.

use super::egress::permitted_recording;
use super::refusal::Refusal;
use super::response::{open_to_pages, preflight};
use super::state::HttpState;
use axum::Router;
use axum::extract::{ConnectInfo, Path, State};
use axum::http::{HeaderMap, Uri, header};
use axum::middleware::from_fn;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use starling_egress::TranscriptFormat;
use std::net::SocketAddr;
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
    ConnectInfo(remote): ConnectInfo<SocketAddr>,
    Path(id): Path<String>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let info = permitted_recording(&state, remote, &id, &uri, &headers).await?;
    if info.file_results.is_empty() {
        return Err(Refusal::Unknown("recording"));
    }
    let (format, content_type) = match uri.path().rsplit('.').next() {
        Some("json") => (TranscriptFormat::Json, "application/json"),
        Some("vtt") => (TranscriptFormat::Vtt, "text/vtt; charset=utf-8"),
        _ => (TranscriptFormat::Text, "text/plain; charset=utf-8"),
    };
    let text = state.node()?.egress().transcript_file(&id, format).await?.ok_or(Refusal::Unknown("transcript"))?;
    let headers = [
        (header::CONTENT_TYPE, content_type),
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    Ok((headers, text).into_response())
}
