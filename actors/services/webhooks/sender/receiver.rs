//! Receivers of webhooks: those of the configuration, and those that the request of a recording names for its own events.

use crate::config::{Webhook, WebhookFilter};
use reqwest::Url;
use starling_http_client::root_certificates;
use starling_protocol::keys::KeyRing;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_room_logic::{WEBHOOKS_MAX, requested_webhooks};

/// A URL, and the API key that signs the events for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Receiver {
    pub(super) url: String,
    pub(super) api_key: String,
}

/// Errors in the webhooks of a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain the variants")]
pub enum WebhookError {
    #[error("webhooks: {0:?} is not a URL with http or https")]
    Url(String),
    #[error("webhooks: signing_key {0:?} is not one of the API keys")]
    SigningKey(String),
    #[error("webhooks: {0} are named, at most {WEBHOOKS_MAX} are allowed")]
    TooMany(usize),
    #[error("webhooks: a URL needs HTTPS, but {0}")]
    Roots(String),
}

/// Checks the webhooks that the request of a recording names.
///
/// # Errors
/// [`WebhookError`] names the first invalid value.
pub fn check_webhooks(request: &Request, keys: &KeyRing) -> Result<(), WebhookError> {
    let webhooks = requested_webhooks(request);
    if webhooks.len() > WEBHOOKS_MAX {
        return Err(WebhookError::TooMany(webhooks.len()));
    }

    for lk::WebhookConfig { url, signing_key, .. } in webhooks {
        if !Url::parse(url).is_ok_and(|url| matches!(url.scheme(), "http" | "https")) {
            return Err(WebhookError::Url(url.clone()));
        }
        if !signing_key.is_empty() && keys.secret(signing_key).is_none() {
            return Err(WebhookError::SigningKey(signing_key.clone()));
        }
    }

    if webhooks.iter().any(|webhook| is_https(&webhook.url)) {
        root_certificates().map_err(|error| WebhookError::Roots(error.to_string()))?;
    }
    Ok(())
}

/// Whether a text is a URL with `https`.
pub fn is_https(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| url.scheme() == "https")
}

/// The reason why a configured URL does not work as it is written.
pub fn url_problem(url: &str) -> Option<&'static str> {
    match Url::parse(url).ok().filter(|url| matches!(url.scheme(), "http" | "https")) {
        None => Some("an entry is not a URL with http or https, and receives no events"),
        Some(url) if !url.username().is_empty() || url.password().is_some() => {
            Some("user name and password of a URL are not sent, because the Authorization header has the signature")
        }
        Some(_) => None,
    }
}

/// The receivers of the configuration.
pub(super) fn configured(config: &Webhook, api_key: &str) -> Vec<Receiver> {
    config.urls.iter().map(|url| Receiver { url: url.clone(), api_key: api_key.to_owned() }).collect()
}

/// The receivers of an event that the recording's own request names. Without a signing key, `default_key` signs.
pub(super) fn requested(event: &lk::WebhookEvent, default_key: &str) -> Vec<Receiver> {
    let request = event.egress_info.as_ref().and_then(|egress| egress.request.as_ref());
    let wants_event = |webhook: &&lk::WebhookConfig| {
        webhook.filter_params.clone().is_none_or(|lk::FilterParams { include_events, exclude_events }| {
            WebhookFilter { include_events, exclude_events }.allows(&event.event)
        })
    };

    let receiver = |webhook: &lk::WebhookConfig| {
        let key = if webhook.signing_key.is_empty() { default_key } else { &webhook.signing_key };
        Receiver { url: webhook.url.clone(), api_key: key.to_owned() }
    };

    // An automatic recording starts even if it names too many.
    let webhooks = request.map(requested_webhooks).unwrap_or_default().iter().take(WEBHOOKS_MAX);
    webhooks.filter(wants_event).map(receiver).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn webhook(url: &str, signing_key: &str, exclude: &[&str]) -> lk::WebhookConfig {
        let exclude_events = exclude.iter().map(|event| (*event).to_owned()).collect();
        let filter_params = Some(lk::FilterParams { exclude_events, ..Default::default() });
        lk::WebhookConfig { url: url.into(), signing_key: signing_key.into(), filter_params }
    }

    fn request(webhooks: Vec<lk::WebhookConfig>) -> Request {
        Request::Track(lk::TrackEgressRequest { webhooks, ..Default::default() })
    }

    #[test]
    fn invalid_webhooks_are_refused_by_name() {
        let keys = KeyRing::single("known", "secret");
        let check = |url: &str, key: &str| check_webhooks(&request(vec![webhook(url, key, &[])]), &keys);
        assert_eq!(check("https://a.example/x", "known"), Ok(()));
        assert_eq!(check("http://a.example", ""), Ok(()));
        assert_eq!(check("http://a.example", "other"), Err(WebhookError::SigningKey("other".into())));

        for url in ["", "a.example/x", "file:///etc/hosts"] {
            assert_eq!(check(url, "known"), Err(WebhookError::Url(url.into())));
        }
        let many = vec![webhook("http://a.example", "", &[]); 11];
        assert_eq!(check_webhooks(&request(many), &keys), Err(WebhookError::TooMany(11)));
    }

    #[test]
    fn webhooks_of_a_request_receive_the_events_that_they_select() {
        let webhooks = vec![webhook("http://a", "", &[]), webhook("http://b", "key", &["egress_updated"])];
        let receivers = |event: &str| {
            let egress_info = Some(lk::EgressInfo { request: Some(request(webhooks.clone())), ..Default::default() });
            let event = lk::WebhookEvent { event: event.into(), egress_info, ..Default::default() };
            let receivers = requested(&event, "default").into_iter();
            receivers.map(|receiver| format!("{} {}", receiver.url, receiver.api_key)).collect::<Vec<_>>()
        };
        assert_eq!(receivers("egress_updated"), ["http://a default"]);
        assert_eq!(receivers("egress_ended"), ["http://a default", "http://b key"]);
    }
}
