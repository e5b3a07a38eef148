//! Responses that several routes have in common: text, JSON, and permission for pages of other sites.

use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

/// Plain-text response, as LiveKit's errors are.
pub(crate) fn text(status: StatusCode, body: impl Into<String>) -> Response {
    (status, [(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"))], body.into())
        .into_response()
}

/// JSON response.
pub(crate) fn json(status: StatusCode, body: &serde_json::Value) -> Response {
    let content_type = (header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    (status, [content_type, (header::CACHE_CONTROL, HeaderValue::from_static("no-store"))], body.to_string())
        .into_response()
}

/// `OPTIONS`: pages of other sites may call the API with their own token.
pub(super) async fn preflight() -> Response {
    let mut response = text(StatusCode::NO_CONTENT, "");
    response.headers_mut().insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST"));
    response
}

/// Allows the page that asked to read the response, and to send the headers that it announces.
pub(super) async fn open_to_pages(request: Request, next: Next) -> Response {
    let [origin, headers] =
        [header::ORIGIN, header::ACCESS_CONTROL_REQUEST_HEADERS].map(|name| request.headers().get(name).cloned());
    let mut response = next.run(request).await;
    let cors = response.headers_mut();
    cors.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.unwrap_or(HeaderValue::from_static("*")));
    cors.append(header::VARY, HeaderValue::from_static("Origin"));

    if let Some(headers) = headers {
        cors.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, headers);
    }
    response
}
