//! Names by which browsers know this node. A proxy may send another name in `Host`.

use super::state::HttpState;
use crate::config::Config;
use axum::http::{HeaderMap, HeaderName, header};

/// Header with the name that the browser requested. Only trusted proxies may send it: `replace_proxy` removes it from other
/// requests.
pub(super) const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");

/// Origins of the node's own pages according to the configuration.
pub(super) fn configured_origins(config: &Config) -> Vec<String> {
    let port = config.tls.port;
    let domains =
        config.tls.domain.iter().flat_map(|name| [format!("https://{name}"), format!("https://{name}:{port}")]);
    domains.chain((!config.admin.url.is_empty()).then(|| config.admin.url.clone())).collect()
}

/// Host and port that the browser requested.
pub(super) fn requested_host(headers: &HeaderMap) -> Option<&str> {
    let text = |name: HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
    // With several proxies, the first entry is the one next to the client.
    let forwarded = text(FORWARDED_HOST).and_then(|hosts| hosts.split(',').next()).map(str::trim);
    forwarded.filter(|host| !host.is_empty()).or_else(|| text(header::HOST))
}

/// Whether the request comes from no page of another site. Browsers send the origin with every request that could do
/// harm.
pub(super) fn is_same_origin(state: &HttpState, headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).map(|value: &axum::http::HeaderValue| value.to_str().unwrap_or("?"));
    if text(HeaderName::from_static("sec-fetch-site")).is_some_and(|site| !matches!(site, "same-origin" | "none")) {
        return false;
    }
    let Some(origin) = text(header::ORIGIN) else { return true };

    let is_requested = |host: &str| {
        origin.split_once("://").is_some_and(|(_, origin)| !host.is_empty() && origin.eq_ignore_ascii_case(host))
    };
    requested_host(headers).is_some_and(is_requested)
        || text(header::HOST).is_some_and(is_requested)
        || state.origins.iter().any(|own| own.eq_ignore_ascii_case(origin))
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_media::worker::MediaPlane;

    fn is_own(pairs: &[(&'static str, &'static str)]) -> bool {
        let mut config = Config::default();
        config.tls.domain = vec!["meet.example.org".into()];
        config.tls.port = 8443;
        config.admin.url = "https://n1.example.org".into();
        let (state, _) = HttpState::new(&config, MediaPlane::without_workers(1).0, None);
        let pairs = pairs.iter().map(|(name, value)| (HeaderName::from_static(name), value.parse().unwrap()));
        is_same_origin(&state, &HeaderMap::from_iter(pairs))
    }

    #[test]
    fn requests_of_other_sites_are_recognized() {
        assert!(is_own(&[("host", "n1:7880")]));
        assert!(is_own(&[("host", "n1:7880"), ("origin", "https://n1:7880")]));
        assert!(!is_own(&[("host", "n1:7880"), ("origin", "http://n2:7880")]));
        assert!(!is_own(&[("host", "n1:7880"), ("origin", "null")]));
        assert!(!is_own(&[("host", "n1"), ("sec-fetch-site", "cross-site")]));
        assert!(!is_own(&[("host", "n1"), ("sec-fetch-site", "same-site")]));
    }

    #[test]
    fn public_names_count_although_a_proxy_replaces_the_host() {
        for origin in ["https://meet.example.org", "https://Meet.example.org:8443", "https://n1.example.org"] {
            assert!(is_own(&[("host", "10.0.0.1:7880"), ("origin", origin)]), "{origin}");
        }
        for origin in ["http://meet.example.org", "https://meet.example.org:444", "https://example.org"] {
            assert!(!is_own(&[("host", "10.0.0.1:7880"), ("origin", origin)]), "{origin}");
        }

        let forwarded =
            [("host", "10.0.0.1"), ("x-forwarded-host", "a.example, proxy"), ("origin", "https://a.example")];
        assert!(is_own(&forwarded));
        assert!(!is_own(&[("host", "10.0.0.1"), ("x-forwarded-host", "a.example"), ("origin", "https://proxy")]));
    }
}
