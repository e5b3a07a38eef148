//! The meeting page, the players of recordings and live streams, and the admin page.

use super::embedded::embedded;
use super::encoding::{accepts, decompressed};
use super::response::text;
use super::state::HttpState;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{Html, IntoResponse, Response};
use html_escape::encode_text;
use std::sync::Arc;

/// For files below `assets/`: Vite puts a hash of the content into their names.
const HASHED: &str = "public, max-age=31536000, immutable";
/// For the pages themselves: browsers ask for a new version at every load.
const FRESH: &str = "no-cache";
/// Start of the addresses of these files in the built pages.
const BUILT_ASSETS: &str = "\"../assets/";
/// Title of the built pages, except the admin page.
const BUILT_TITLE: &str = "<title>Starling</title>";

/// The meeting page.
/// `/meet`.
pub(super) async fn meet(State(state): State<Arc<HttpState>>) -> Response {
    let origins = &state.meetings.embed_origins;
    let manifest = format!("<link rel=\"manifest\" href=\"{}/meet/manifest.json\"></head>", state.path_prefix);
    let page = named_page("meet/index.html", &state).replacen("</head>", &manifest, 1);
    let mut response = html(origins.insert(&page));
    origins.protect(&mut response);
    response
}

/// `/r/{id}/{link}`: the player of a recording.
pub(super) async fn watch(State(state): State<Arc<HttpState>>) -> Response {
    html(named_page("watch/index.html", &state))
}

/// The page of a past meeting.
pub(super) async fn past(State(state): State<Arc<HttpState>>) -> Response {
    let mut response = html(named_page("past/index.html", &state));
    // Another site could trick the owner into a click on its buttons.
    response.headers_mut().insert(header::X_FRAME_OPTIONS, HeaderValue::from_static("SAMEORIGIN"));
    response
}

/// `/w/{id}/{link}` and `/w/{id}`: the player of a live stream.
pub(super) async fn live(State(state): State<Arc<HttpState>>) -> Response {
    html(named_page("live/index.html", &state))
}

/// `/admin` and every view below it.
pub(super) async fn admin(State(state): State<Arc<HttpState>>) -> Response {
    html(page("admin/index.html", &state.path_prefix))
}

/// Scripts, styles and other files of the web pages.
/// `/assets/…`.
pub(super) async fn file(Path(path): Path<String>, headers: HeaderMap) -> Response {
    let content_type = mime_guess::from_path(&path).first_raw().unwrap_or("application/octet-stream");
    negotiated(&format!("assets/{path}"), &headers, content_type, HASHED)
}

/// Start page for browsers at `/`.
pub(super) fn landing(state: &HttpState) -> Response {
    const HEAD: &str = "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\">\
        <meta name=\"viewport\" content=\"width=device-width\">\
        <style>:root{color-scheme:light dark}body{font:1rem system-ui;margin:4rem auto;max-width:30rem;padding:0 1rem}</style>";
    let prefix = &state.path_prefix;
    let name = encode_text(&state.meetings.config.name);
    let links = format!(
        "<ul><li><a href=\"{prefix}/meet\">Join a meeting</a></li><li><a href=\"{prefix}/admin\">Administration</a></li></ul></html>"
    );
    Html(format!("{HEAD}<title>{name}</title><h1>{name}</h1><p>This node is running.</p>{links}")).into_response()
}

/// A file outside `assets/`, whose name stays the same in all versions.
pub(super) fn unhashed(name: &str, request: &HeaderMap, content_type: &'static str) -> Response {
    negotiated(name, request, content_type, FRESH)
}

/// The smallest form of a file that the client accepts. `admin-ui/vite.config.ts` replaces files by `NAME.gz`, and adds `NAME.br` to some.
fn negotiated(name: &str, request: &HeaderMap, content_type: &'static str, cache: &'static str) -> Response {
    let compressed = |ending| embedded(&format!("{name}.{ending}"));
    let accepted = [("br", "br"), ("gzip", "gz")]
        .into_iter()
        .filter(|(coding, _)| accepts(request, coding))
        .find_map(|(coding, ending)| Some((coding, compressed(ending)?)));
    let answer = |body: Body| {
        ([(header::VARY, "Accept-Encoding")], response(body, HeaderValue::from_static(content_type), cache))
    };

    if let Some((coding, content)) = accepted {
        ([(header::CONTENT_ENCODING, coding)], answer(content.into())).into_response()
    } else if let Some(content) = embedded(name) {
        answer(content.into()).into_response()
    } else if let Some((length, body)) = compressed("gz").map(decompressed) {
        ([(header::CONTENT_LENGTH, length)], answer(body)).into_response()
    } else {
        text(StatusCode::NOT_FOUND, "no such file")
    }
}

/// HTML of a page whose title is `meetings.name`, with the operator's languages.
fn named_page(name: &str, state: &HttpState) -> String {
    let title = format!("<title>{}</title>", encode_text(&state.meetings.config.name));
    let languages = format!("<meta name=\"languages\" content=\"{}\">", state.meetings.languages.tags());
    page(name, &state.path_prefix).replacen(BUILT_TITLE, &(title + &languages), 1)
}

/// HTML of a page, whose files are below `prefix`.
fn page(name: &str, prefix: &str) -> String {
    let content = embedded(name).unwrap_or_default();
    String::from_utf8_lossy(content).replace(BUILT_ASSETS, &format!("\"{prefix}/assets/"))
}

fn html(page: String) -> Response {
    response(page, HeaderValue::from_static("text/html; charset=utf-8"), FRESH)
}

fn response(body: impl Into<Body>, content_type: HeaderValue, cache: &'static str) -> Response {
    let headers = [
        (header::CONTENT_TYPE, content_type),
        (header::CACHE_CONTROL, HeaderValue::from_static(cache)),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    (headers, body.into()).into_response()
}
