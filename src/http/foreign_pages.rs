//! Keeps pages of other sites away from a node with the development key. Any such page can sign a token, and the developer's browser
//! would carry it to the node.

use super::public_name::requested_host;
use super::response::text;
use super::state::HttpState;
use axum::extract::{Request, State};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use starling_runtime::address::is_public;
use std::net::IpAddr;
use std::sync::Arc;

/// First parts of the paths that list or return data, or issue tokens. `/rtc` stays open for hosted clients, as in LiveKit.
const GUARDED: [&str; 8] = ["admin", "agent", "bigbluebutton", "debug", "files", "meet", "recordings", "twirp"];
const REFUSAL: &str = "a node with the development key serves only pages on this machine or its private network: open it as \
    localhost, by its IP address or by the name in admin.url, or give it API keys of its own";

/// The names of the node according to its configuration.
#[derive(Clone, Copy)]
struct Site<'a> {
    origins: &'a [String],
    /// A proxy may serve the node under any name.
    has_proxy: bool,
}

/// Middleware that refuses the requests of such pages.
pub(super) async fn guard(State(state): State<Arc<HttpState>>, request: Request, next: Next) -> Response {
    let first_part = request.uri().path().split('/').find(|part| !part.is_empty());
    let is_guarded = state.is_open_to_all() && first_part.is_some_and(|part| GUARDED.contains(&part));
    let site = Site { origins: &state.origins, has_proxy: !state.trusted_proxies.is_empty() };
    if is_guarded && is_foreign(site, request.method(), request.headers()) {
        return text(StatusCode::FORBIDDEN, REFUSAL);
    }
    next.run(request).await
}

/// Whether a foreign page may have sent the request.
fn is_foreign(site: Site<'_>, method: &Method, headers: &HeaderMap) -> bool {
    let requested = requested_host(headers).and_then(host_of);
    let page = match headers.get(header::ORIGIN) {
        Some(origin) => origin.to_str().ok().and_then(host_of_origin),
        // Browsers omit the origin when a page reads its own site, whose name its owner can resolve to this machine.
        None if matches!(*method, Method::GET | Method::HEAD) && requested.is_some() => requested.clone(),
        None => return false,
    };
    let Some(page) = page else { return true };

    let is_requested = requested.as_ref() == Some(&page);
    if let Ok(address) = page.trim_matches(['[', ']']).parse::<IpAddr>() {
        return is_public(address) && !is_requested;
    }

    // Strangers cannot register these names.
    let is_local =
        !page.contains('.') || [".localhost", ".local", ".internal", ".svc"].iter().any(|end| page.ends_with(end));
    let is_configured = site.origins.iter().any(|origin| host_of_origin(origin).as_ref() == Some(&page));
    let is_proxied = is_requested && site.has_proxy;
    !(is_local || is_configured || is_proxied)
}

fn host_of_origin(origin: &str) -> Option<String> {
    host_of(origin.split_once("://")?.1)
}

fn host_of(authority: &str) -> Option<String> {
    Some(authority.parse::<Authority>().ok()?.host().to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_local_and_configured_pages_are_not_foreign() {
        let cases = [
            (Method::GET, "localhost:7880", None, false),
            (Method::GET, "198.51.100.1:7880", Some("http://198.51.100.1:7890"), false),
            (Method::GET, "127.0.0.1:7880", Some("http://localhost:3000"), false),
            (Method::GET, "[::1]:7880", Some("http://192.168.1.2:3000"), false),
            (Method::GET, "meet.example.org", Some("https://meet.example.org"), false),
            (Method::POST, "node.example.com:7880", None, false),
            (Method::GET, "localhost:7880", Some("https://example.com"), true),
            (Method::GET, "localhost:7880", Some("https://localhost.example.com"), true),
            (Method::GET, "localhost:7880", Some("http://198.51.100.1"), true),
            (Method::GET, "localhost:7880", Some("null"), true),
            (Method::GET, "example.com:7880", None, true),
            (Method::POST, "example.com:7880", Some("http://example.com:7880"), true),
        ];

        for (method, host, origin, expected) in cases {
            let mut headers = HeaderMap::from_iter([(header::HOST, host.parse().unwrap())]);
            headers.extend(origin.map(|origin| (header::ORIGIN, origin.parse().unwrap())));
            let site = Site { origins: &["https://meet.example.org".to_owned()], has_proxy: false };
            assert_eq!(is_foreign(site, &method, &headers), expected, "{method} {host} {origin:?}");
        }
    }
}
