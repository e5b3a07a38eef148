//! Files of the meeting page that depend on the operator's settings: its texts, and the manifest with which browsers install it.

use crate::config::Logo;
use crate::http::refusal::Refusal;
use crate::http::response::json;
use crate::http::state::HttpState;
use axum::extract::{Path, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use std::sync::Arc;

/// Sizes of the built-in icons, pixels. Android needs both.
const ICON_SIZES: [u32; 2] = [192, 512];

/// All texts of the pages in one language, such as `en.json`.
pub(super) async fn texts(State(state): State<Arc<HttpState>>, Path(file): Path<String>) -> Result<Response, Refusal> {
    let texts = file.strip_suffix(".json").and_then(|tag| state.meetings.languages.texts(tag));
    let texts = json!(texts.ok_or(Refusal::Unknown("language"))?);
    let headers = [(header::CONTENT_TYPE, "application/json"), (header::CACHE_CONTROL, "no-cache")];
    // One text on each line, for translators.
    Ok((headers, format!("{texts:#}\n")).into_response())
}

/// The web app manifest, with which browsers install the meeting page.
pub(super) async fn manifest(State(state): State<Arc<HttpState>>) -> Response {
    let prefix = &state.path_prefix;
    let icon = |path: String, size: u32| json!({ "src": path, "sizes": format!("{size}x{size}"), "type": "image/png" });
    let icons: Vec<Value> = match state.meetings.logo.as_ref().and_then(icon_size) {
        Some(size) => vec![icon(format!("{prefix}/meet/logo"), size)],
        None => ICON_SIZES.map(|size| icon(format!("{prefix}/assets/icon-{size}.png"), size)).into(),
    };

    let manifest = json!({
        "name": state.meetings.config.name,
        "start_url": format!("{prefix}/meet"),
        "scope": format!("{prefix}/"),
        "display": "standalone",
        "icons": icons,
    });
    json(StatusCode::OK, &manifest)
}

/// The width of a logo that can be the icon: a square PNG that is large enough.
fn icon_size(logo: &Logo) -> Option<u32> {
    // The fields of the first chunk, IHDR (RFC 2083 §4.1.1).
    let field = |at: usize| Some(u32::from_be_bytes(*logo.content.get(at..)?.first_chunk()?));
    let width = field(16)?;
    (logo.content_type == "image/png" && field(20)? == width && width >= ICON_SIZES[0]).then_some(width)
}
