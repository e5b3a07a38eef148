//! The script with which other sites embed the meeting page.

use crate::http::assets;
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::response::Response;

/// The script that embeds the meeting page in another site.
/// `GET /meet/embed.js`.
pub(super) async fn script(headers: HeaderMap) -> Response {
    shared("meet/embed.js", &headers, "text/javascript; charset=utf-8")
}

/// `GET /meet/embed.d.ts`: the types of the script.
pub(super) async fn types(headers: HeaderMap) -> Response {
    shared("meet/embed.d.ts", &headers, "text/plain; charset=utf-8")
}

/// A file that pages of other sites may load.
pub(super) fn shared(name: &str, request: &HeaderMap, content_type: &'static str) -> Response {
    let mut response = assets::unhashed(name, request, content_type);
    for (name, value) in [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (HeaderName::from_static("cross-origin-resource-policy"), "cross-origin"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
