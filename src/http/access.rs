//! Query and URLs of a request.

use super::public_name::requested_host;
use super::state::HttpState;
use axum::http::{HeaderMap, Uri};
use std::collections::BTreeMap;

/// Parses the query of a URL; of several equal names the first one counts.
pub(crate) fn query(uri: &Uri) -> BTreeMap<String, String> {
    let pairs = axum::extract::Query::<Vec<(String, String)>>::try_from_uri(uri);
    let mut map = BTreeMap::new();
    for (name, value) in pairs.map(|pairs| pairs.0).unwrap_or_default() {
        map.entry(name).or_insert(value);
    }
    map
}

/// Whether the client uses HTTPS, of this node or of a proxy in front of it. With several proxies, the first entry is the
/// one next to the client.
pub(crate) fn is_https(headers: &HeaderMap) -> bool {
    let forwarded = headers.get("x-forwarded-proto").and_then(|value| value.to_str().ok()).unwrap_or_default();
    forwarded.split(',').next().is_some_and(|first| first.trim().eq_ignore_ascii_case("https"))
}

/// WebSocket URL of the node, by the name that the client has used.
pub(super) fn websocket_url(state: &HttpState, headers: &HeaderMap) -> String {
    page_url(state, headers).replacen("http", "ws", 1)
}

/// URL below which the node's pages are, by the name that the client has used.
pub(super) fn page_url(state: &HttpState, headers: &HeaderMap) -> String {
    let scheme = if is_https(headers) { "https" } else { "http" };
    format!("{scheme}://{}{}", requested_host(headers).unwrap_or("localhost"), state.path_prefix)
}

/// URL of the cluster, for links that the command line prints too.
pub(crate) fn public_url(state: &HttpState, headers: &HeaderMap) -> String {
    if !state.meetings.public_url.is_empty() {
        return state.meetings.public_url.clone();
    }
    page_url(state, headers)
}
