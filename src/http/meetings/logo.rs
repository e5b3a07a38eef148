//! `GET /meet/logo`: the file of `meetings.logo`.

use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use std::sync::Arc;

/// An SVG that is opened as a page runs no script, loads nothing, and has an origin of its own.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; font-src data:; sandbox";

/// The picture in `meetings.logo`.
pub(super) async fn logo(State(state): State<Arc<HttpState>>) -> Response {
    let Some(logo) = &state.meetings.logo else { return Refusal::Unknown("logo").response() };
    let headers = [
        (header::CONTENT_TYPE, logo.content_type),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "public, max-age=300"),
    ];
    (headers, logo.content.clone()).into_response()
}
