//! Checks and parameters of a join that need no room.

use crate::http::access::query;
use crate::http::refusal::Refusal;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::Response;
use starling_protocol::join::JoinParameters;
use starling_protocol::limits::Limits;
use starling_protocol::livekit::client_info::Sdk;
use starling_protocol::token::Claims;
use starling_room_logic::Join;
use std::net::SocketAddr;

/// Number of peer connections that a client uses, by the path of its WebSocket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeerMode {
    /// `/rtc`.
    DualPeer,
    /// `/rtc/v1`.
    SinglePeer,
}

/// Checks the limits and the parameters of a permitted caller's join.
pub(crate) fn join(
    mode: PeerMode,
    mut claims: Claims,
    uri: &Uri,
    headers: &HeaderMap,
    remote: SocketAddr,
    limits: &Limits,
) -> Result<Join, Refusal> {
    let query = query(uri);
    claims.sub = claims.identity().to_owned();
    // Each further identity would escape a removal, a mute or a change of permissions.
    if query.get("publish").is_some_and(|suffix| !suffix.is_empty()) {
        return Err(Refusal::Query("publish is not supported; use a token for the other identity".into()));
    }

    limits.check_room_name(&claims.video.room)?;
    limits.check_identity(&claims.sub)?;
    limits.check_name(&claims.name)?;
    limits.check_metadata(&claims.metadata)?;
    limits.check_attributes(&claims.attributes)?;

    let mut parameters = match mode {
        PeerMode::DualPeer => JoinParameters::from_query(&query)?,
        PeerMode::SinglePeer => JoinParameters::from_single_peer_query(&query)?,
    };
    let has_own_values = !parameters.metadata.is_empty() || !parameters.attributes.is_empty();
    if has_own_values && !parameters.reconnect && claims.video.can_update_own_metadata != Some(true) {
        return Err(Refusal::OwnMetadata);
    }

    limits.check_metadata(&parameters.metadata)?;
    limits.check_attributes(&parameters.attributes)?;
    parameters.client.address = remote.ip().to_string();

    if parameters.client.browser.is_empty() {
        parameters.client.browser = browser(headers).into();
        parameters.client.browser_version = browser_version(headers);
    }

    if parameters.client.os.is_empty() {
        parameters.client.os = operating_system(headers).into();
    }
    Ok(Join { claims, parameters, remote, rejoins: false, routing: Default::default() })
}

/// The response to a refused join or its `validate`. livekit-client shows the application the reason only for the statuses 401
/// and 403, and then stops trying. It gets 403 for every refusal that a repetition would not change.
pub(crate) fn refusal_response(refusal: &Refusal, uri: &Uri, headers: &HeaderMap) -> Response {
    let mut response = refusal.response();
    if !matches!(response.status(), StatusCode::BAD_REQUEST | StatusCode::TOO_MANY_REQUESTS) {
        return response;
    }

    let query = query(uri);
    let is_sdk = query.contains_key("sdk") || query.contains_key("join_request");
    let is_react_native = query.get("sdk").is_some_and(|sdk| sdk == "reactnative")
        || JoinParameters::from_single_peer_query(&query).is_ok_and(|it| it.client.sdk() == Sdk::ReactNative);
    let is_livekit_client = (is_sdk && !browser(headers).is_empty()) || is_react_native;
    if is_livekit_client {
        *response.status_mut() = StatusCode::FORBIDDEN;
    }

    response
}

fn user_agent(headers: &HeaderMap) -> &str {
    headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok()).unwrap_or_default()
}

/// Operating system of a browser, from the User-Agent header. Empty for those that need no special treatment.
fn operating_system(headers: &HeaderMap) -> &'static str {
    let agent = user_agent(headers);
    let marks = [("iPhone", "ios"), ("iPad", "ios"), ("Android", "android"), ("Linux", "linux")];
    marks.into_iter().find(|(mark, _)| agent.contains(mark)).map_or("", |(_, name)| name)
}

/// Browser from the User-Agent header, for clients that do not send it, such as livekit-client. All browsers on iOS are
/// based on Safari.
fn browser(headers: &HeaderMap) -> &'static str {
    let agent = user_agent(headers);
    let marks = [
        ("iPhone", "Safari"),
        ("iPad", "Safari"),
        ("Firefox/", "Firefox"),
        ("Edg/", "Edge"),
        ("Chrome/", "Chrome"),
        ("Chromium/", "Chrome"),
        ("Safari/", "Safari"),
    ];
    marks.into_iter().find(|(mark, _)| agent.contains(mark)).map_or("", |(_, name)| name)
}

/// Version of Firefox or Safari from the User-Agent header; empty for other browsers. On iOS, those have the engine of the system's version.
fn browser_version(headers: &HeaderMap) -> String {
    let marks: &[&str] = match browser(headers) {
        "Firefox" => &["Firefox/"],
        "Safari" => &["Version/", "iPhone OS ", "CPU OS "],
        _ => &[],
    };
    let version = marks.iter().find_map(|mark| user_agent(headers).split_once(mark)).map_or("", |(_, version)| version);
    version.split(' ').next().unwrap_or_default().replace('_', ".")
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::HeaderValue;

    #[test]
    fn browser_is_recognized_by_its_user_agent() {
        let of = |agent: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(header::USER_AGENT, HeaderValue::from_static(agent));
            browser(&headers)
        };

        let chrome =
            "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) HeadlessChrome/140.0 Safari/537.36";
        assert_eq!(of(chrome), "Chrome");
        assert_eq!(of("Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"), "Firefox");
        assert_eq!(of("Mozilla/5.0 (Macintosh) AppleWebKit/605.1.15 Version/18.3 Safari/605.1.15"), "Safari");
        assert_eq!(of("Mozilla/5.0 (iPhone) AppleWebKit/605.1.15 CriOS/140.0 Mobile Safari/604.1"), "Safari");
        assert_eq!((of("python"), browser(&HeaderMap::new())), ("", ""));
    }

    #[test]
    fn safari_has_its_own_version_and_other_browsers_on_ios_that_of_the_system() {
        for (agent, version) in [
            (
                "Mozilla/5.0 (iPhone; CPU iPhone OS 18_6 like Mac OS X) AppleWebKit/605.1.15 Version/26.0 Safari/604.1",
                "26.0",
            ),
            ("Mozilla/5.0 (iPad; CPU OS 18_4_1 like Mac OS X) AppleWebKit/605.1.15 CriOS/140.0 Safari/604.1", "18.4.1"),
            ("Mozilla/5.0 (Linux; Android 14; wv) AppleWebKit/537.36 Version/4.0 Chrome/140.0 Safari/537.36", ""),
        ] {
            assert_eq!(
                browser_version(&HeaderMap::from_iter([(header::USER_AGENT, HeaderValue::from_static(agent))])),
                version
            );
        }
    }

    #[test]
    fn operating_system_is_recognized_by_its_user_agent() {
        let of = |agent: &'static str| {
            operating_system(&HeaderMap::from_iter([(header::USER_AGENT, HeaderValue::from_static(agent))]))
        };
        assert_eq!(of("Mozilla/5.0 (Linux; Android 15; Pixel 9) Chrome/140.0 Mobile Safari/537.36"), "android");
        assert_eq!(of("Mozilla/5.0 (iPhone; CPU iPhone OS 18_3 like Mac OS X) Version/18.3 Safari/604.1"), "ios");

        let firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";
        assert_eq!(of(firefox), "linux");
        let headers = HeaderMap::from_iter([(header::USER_AGENT, HeaderValue::from_static(firefox))]);
        assert_eq!(&*browser_version(&headers), "140.0");
        assert_eq!(of("Mozilla/5.0 (Windows NT 10.0; Win64; x64) Chrome/140.0 Safari/537.36"), "");
    }
}
