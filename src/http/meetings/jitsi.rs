//! Jitsi's links, and the script for its frame.

use super::embed::shared;
use crate::config::ROUTES;
use crate::http::assets;
use crate::http::state::HttpState;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use std::sync::Arc;

/// Routes of a node with `integrations.jitsi`.
pub(crate) fn router() -> Router<Arc<HttpState>> {
    Router::new()
        .route("/external_api.js", get(script))
        .route("/libs/external_api.min.js", get(script))
        .route("/{room}", any(page))
        .route("/{room}/", any(page))
}

/// The script with `JitsiMeetExternalAPI`, if `integrations.jitsi` is set.
async fn script(headers: HeaderMap) -> Response {
    shared("meet/external_api.js", &headers, "text/javascript; charset=utf-8")
}

/// The meeting page for a Jitsi link, if `integrations.jitsi` is set and a browser asks.
async fn page(state: State<Arc<HttpState>>, Path(room): Path<String>, method: Method, headers: HeaderMap) -> Response {
    // Programs that ask for `/favicon.ico` or a mistyped route must not get a page.
    let wants_page =
        headers.get(header::ACCEPT).and_then(|it| it.to_str().ok()).is_some_and(|it| it.contains("text/html"));
    if matches!(method, Method::GET | Method::HEAD)
        && wants_page
        && !ROUTES.contains(&&*room)
        && room != "bigbluebutton"
    {
        assets::meet(state).await
    } else {
        StatusCode::NOT_FOUND.into_response()
    }
}
