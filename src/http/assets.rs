//! The meeting page, the players of recordings and live streams, and the admin page, which `build.rs` embeds in the binary.

use super::response::text;
use super::state::HttpState;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use std::sync::Arc;

// Path and content of each file, as `PAGES`.
include!(concat!(env!("OUT_DIR"), "/pages.rs"));

/// For files below `assets/`: Vite puts a hash of the content into their names.
const HASHED: &str = "public, max-age=31536000, immutable";
/// For the pages themselves: browsers ask for a new version at every load.
const FRESH: &str = "no-cache";
/// Start of the addresses of these files in the built pages.
const BUILT_ASSETS: &str = "\"../assets/";

/// `/meet`.
pub(super) async fn meet(State(state): State<Arc<HttpState>>) -> Response {
    let origins = &state.meetings.embed_origins;
    let mut response = html(origins.insert(&page("meet/index.html", &state.path_prefix)));
    origins.protect(&mut response);
    response
}

/// `/r/{id}/{link}`: the player of a recording.
pub(super) async fn watch(State(state): State<Arc<HttpState>>) -> Response {
    html(page("watch/index.html", &state.path_prefix))
}

/// `/w/{id}/{link}` and `/w/{id}`: the player of a live stream.
pub(super) async fn live(State(state): State<Arc<HttpState>>) -> Response {
    html(page("live/index.html", &state.path_prefix))
}

/// `/admin` and every view below it.
pub(super) async fn admin(State(state): State<Arc<HttpState>>) -> Response {
    html(page("admin/index.html", &state.path_prefix))
}

/// `/assets/…`.
pub(super) async fn file(Path(path): Path<String>) -> Response {
    let name = format!("assets/{path}");
    let content_type =
        HeaderValue::from_static(mime_guess::from_path(&name).first_raw().unwrap_or("application/octet-stream"));
    if let Some(content) = embedded(&name) {
        return response(content, content_type, HASHED);
    }
    // `admin-ui/vite.config.ts` compresses WebAssembly and models. All browsers that can run them read gzip.
    let Some(content) = embedded(&format!("{name}.gz")) else {
        return text(StatusCode::NOT_FOUND, "no such file");
    };
    ([(header::CONTENT_ENCODING, "gzip")], response(content, content_type, HASHED)).into_response()
}

/// Start page for browsers at `/`.
pub(super) fn landing(prefix: &str) -> Response {
    const HEAD: &str = "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\">\
        <meta name=\"viewport\" content=\"width=device-width\"><title>Starling</title>\
        <style>:root{color-scheme:light dark}body{font:1rem system-ui;margin:4rem auto;max-width:30rem;padding:0 1rem}</style>\
        <h1>Starling</h1><p>This node is running.</p>";
    let links = format!(
        "<ul><li><a href=\"{prefix}/meet\">Join a meeting</a></li><li><a href=\"{prefix}/admin\">Administration</a></li></ul></html>"
    );
    Html(format!("{HEAD}{links}")).into_response()
}

/// A file outside `assets/`, whose name stays the same in all versions.
pub(super) fn unhashed(name: &str, content_type: &'static str) -> Response {
    response(embedded(name).unwrap_or_default(), HeaderValue::from_static(content_type), FRESH)
}

/// HTML of a page, whose files are below `prefix`.
fn page(name: &str, prefix: &str) -> String {
    let content = embedded(name).unwrap_or_default();
    String::from_utf8_lossy(content).replace(BUILT_ASSETS, &format!("\"{prefix}/assets/"))
}

fn html(page: String) -> Response {
    response(page, HeaderValue::from_static("text/html; charset=utf-8"), FRESH)
}

fn embedded(name: &str) -> Option<&'static [u8]> {
    PAGES.iter().find(|(path, _)| *path == name).map(|(_, content)| *content)
}

fn response(body: impl Into<Body>, content_type: HeaderValue, cache: &'static str) -> Response {
    let headers = [
        (header::CONTENT_TYPE, content_type),
        (header::CACHE_CONTROL, HeaderValue::from_static(cache)),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    (headers, body.into()).into_response()
}
