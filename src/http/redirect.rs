//! The port that redirects browsers from HTTP to HTTPS, and answers HTTP challenges of the certificate authority.

use axum::Router;
use axum::extract::Path;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use starling_certificates::Certificates;

/// Port of HTTPS in URLs without a port.
const HTTPS_PORT: u16 = 443;

/// Routes of the port. Requests without a challenge are redirected to `https_port` of the same host.
pub(crate) fn router(https_port: u16, certificates: Certificates) -> Router {
    let challenge =
        async move |Path(token): Path<String>| certificates.challenge_response(&token).ok_or(StatusCode::NOT_FOUND);
    Router::new()
        .route("/.well-known/acme-challenge/{token}", get(challenge))
        .fallback(async move |uri: Uri, headers: HeaderMap| redirect(https_port, "", &uri, &headers))
}

/// A redirect to the same host and path, with HTTPS at `port`. `prefix` is the part of the path that a router has removed.
pub(super) fn redirect(port: u16, prefix: &str, uri: &Uri, headers: &HeaderMap) -> Response {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()?.parse::<Authority>().ok());
    let Some(host) = host else { return StatusCode::BAD_REQUEST.into_response() };
    let port = if port == HTTPS_PORT { String::new() } else { format!(":{port}") };
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    // Status 308 keeps the method, so that requests to the server API work too.
    Redirect::permanent(&format!("https://{}{port}{prefix}{path}", host.host())).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_is_redirected_to_the_same_host_and_path() {
        let location = |port, host: &str, uri: &'static str| {
            let headers = HeaderMap::from_iter([(header::HOST, host.parse().expect("host"))]);
            let response = redirect(port, "", &Uri::from_static(uri), &headers);
            let location = response.headers().get(header::LOCATION)?.to_str().expect("location").to_owned();
            assert_eq!(response.status(), StatusCode::PERMANENT_REDIRECT);
            Some(location)
        };

        let found = |text: &str| Some(text.to_owned());
        assert_eq!(location(443, "a.example.org", "/meet?room=a%20b"), found("https://a.example.org/meet?room=a%20b"));
        assert_eq!(location(8443, "a.example.org:8080", "/"), found("https://a.example.org:8443/"));
        assert_eq!(location(443, "[2001:db8::1]:80", "//a"), found("https://[2001:db8::1]//a"));
        assert_eq!(location(443, "a b", "/"), None);
    }
}
