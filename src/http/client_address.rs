//! Addresses of clients behind a proxy.

use super::HttpState;
use super::public_name::FORWARDED_HOST;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::HeaderMap;
use starling_runtime::address::contains;
use starling_runtime::clock;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

const FORWARDED_FOR: &str = "x-forwarded-for";

/// Replaces the address of a trusted proxy by that of its client. Other senders may not name the requested host either.
pub(super) async fn replace_proxy(State(state): State<Arc<HttpState>>, mut request: Request) -> Request {
    let remote = request.extensions().get::<ConnectInfo<SocketAddr>>().copied();
    match remote {
        Some(ConnectInfo(remote)) if is_trusted(remote.ip(), &state.trusted_proxies) => {
            let client = client(remote.ip(), request.headers(), &state.trusted_proxies);
            request.extensions_mut().insert(ConnectInfo(SocketAddr::new(client, remote.port())));
        }
        _ => {
            if let Some(ConnectInfo(remote)) = remote
                && request.headers().contains_key(FORWARDED_FOR)
            {
                state.unlisted_proxy.record(remote.ip().to_canonical(), clock::now());
            }
            request.headers_mut().remove(FORWARDED_HOST);
        }
    }

    request
}

/// The last address that no trusted proxy has. Clients can send this header too, so that earlier addresses may be invented.
fn client(remote: IpAddr, headers: &HeaderMap, trusted: &[String]) -> IpAddr {
    let lines: Vec<&str> = headers.get_all(FORWARDED_FOR).iter().filter_map(|line| line.to_str().ok()).collect();
    let mut addresses = lines.iter().rev().flat_map(|line| line.rsplit(',')).map(|address| parse(address.trim()));
    let mut client = remote;
    while is_trusted(client, trusted) {
        match addresses.next().flatten() {
            Some(address) => client = address,
            None => break,
        }
    }

    client
}

/// Whether the address is one of the `trusted` blocks.
pub(super) fn is_trusted(address: IpAddr, trusted: &[String]) -> bool {
    trusted.iter().any(|block| contains(block, address.to_canonical()))
}

/// An address, with or without a port.
fn parse(text: &str) -> Option<IpAddr> {
    let with_port = || text.parse::<SocketAddr>().map(|address| address.ip());
    text.trim_matches(['[', ']']).parse().or_else(|_| with_port()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trusted_proxies_name_their_clients() {
        let trusted = ["10.0.0.0/8".to_owned(), "::1".to_owned()];
        let cases: [(&str, &[&str], &str); 9] = [
            ("10.0.0.1", &["203.0.113.5"], "203.0.113.5"),
            ("::ffff:10.0.0.1", &["203.0.113.5:4711"], "203.0.113.5"),
            ("::1", &["[2001:db8::5]:4711"], "2001:db8::5"),
            ("::1", &["[2001:db8::5]"], "2001:db8::5"),
            ("10.0.0.1", &["1.1.1.1, 203.0.113.5 , 10.0.0.2"], "203.0.113.5"),
            ("10.0.0.1", &["1.1.1.1, 203.0.113.5", "10.0.0.2"], "203.0.113.5"),
            ("10.0.0.1", &["203.0.113.5, unknown, 10.0.0.2"], "10.0.0.2"),
            ("10.0.0.1", &[], "10.0.0.1"),
            ("203.0.113.9", &["1.1.1.1"], "203.0.113.9"),
        ];

        for (remote, lines, expected) in cases {
            let mut headers = HeaderMap::new();
            for line in lines {
                headers.append("x-forwarded-for", line.parse().unwrap());
            }
            let found = client(remote.parse().unwrap(), &headers, &trusted);
            assert_eq!(found, expected.parse::<IpAddr>().unwrap(), "{remote} {lines:?}");
        }
    }
}
