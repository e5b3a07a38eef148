//! Keeps passwords and cookies off connections that others can read.

use super::access::is_https;
use super::exposed::Exposed;
use super::redirect::redirect;
use super::response::text;
use super::state::HttpState;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use std::net::IpAddr;
use std::sync::Arc;

/// Routes that take a password or a token, and answer with a cookie.
const LOGINS: [&str; 2] = ["/admin/api/v1/session", "/meet/session"];

/// Middleware for exposed requests: redirects browsers to HTTPS, refuses logins, and neither reads nor sets cookies. Requests with a
/// token pass, as in LiveKit.
pub(super) async fn guard(State(state): State<Arc<HttpState>>, mut request: Request, next: Next) -> Response {
    let Some(&Exposed(sender)) = request.extensions().get() else { return next.run(request).await };
    // A node with the development key has no login that a stranger could not sign.
    if state.is_open_to_all() {
        request.extensions_mut().remove::<Exposed>();
        return next.run(request).await;
    }

    // A redirect would send the client of an unlisted proxy back to that proxy.
    if let Some(port) = state.https_port.get()
        && is_navigation(&request)
        && !is_https(request.headers())
    {
        return redirect(*port, &state.path_prefix, request.uri(), request.headers());
    }
    if asks_for_login(&request) {
        return refusal(sender);
    }

    request.headers_mut().remove(header::COOKIE);
    let response = next.run(request).await;
    if response.headers().contains_key(header::SET_COOKIE) { refusal(sender) } else { response }
}

fn is_navigation(request: &Request) -> bool {
    let accept = request.headers().get(header::ACCEPT).and_then(|value| value.to_str().ok());
    request.method() == Method::GET && accept.is_some_and(|types| types.contains("text/html"))
}

/// Whether the request is a login, or loads the admin page, whose form would send a password.
fn asks_for_login(request: &Request) -> bool {
    let path = request.uri().path();
    let is_admin_page = path == "/admin" || path.starts_with("/admin/") && !path.starts_with("/admin/api/");
    is_admin_page || request.method() == Method::POST && LOGINS.contains(&path)
}

fn refusal(sender: IpAddr) -> Response {
    let reason = format!(
        "logins need HTTPS, but this request came unencrypted from {sender}. If that is a proxy that terminates TLS, add it to \
         trusted_proxies"
    );
    text(StatusCode::FORBIDDEN, reason)
}
