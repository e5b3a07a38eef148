//! Checks of settings whose omission would silently admit strangers or drop data.

use super::error::ConfigError;
use super::meetings::{Meetings, OpenId};
use super::section::Prometheus;
use starling_openid::EVERY_DOMAIN;
use starling_protocol::keys::KeyRing;
use starling_webhooks::Webhook;

pub(super) fn openid_error(openid: &OpenId) -> Option<ConfigError> {
    if !openid.issuer.is_empty() && openid.domains.is_empty() && openid.groups.is_empty() {
        return Some(ConfigError::OpenIdAdmitsAll);
    }

    let is_mixed = openid.domains.len() > 1 && openid.domains.iter().any(|domain| domain == EVERY_DOMAIN);
    is_mixed.then(|| ConfigError::Bounds {
        name: "meetings.openid.domains",
        value: format!("{:?}", openid.domains),
        bounds: "either a list of domains or [\"*\"]",
    })
}

/// Without API keys there is nothing to compare: `config check` accepts a file whose keys come from a flag.
pub(super) fn webhook_key_error(webhook: &Webhook, keys: &KeyRing) -> Option<ConfigError> {
    if webhook.urls.is_empty() || keys.is_empty() {
        return None;
    }

    let name = "webhook.api_key";
    match webhook.api_key.as_str() {
        "" if keys.iter().count() == 1 => None,
        "" => Some(ConfigError::Bounds { name, value: "empty".into(), bounds: "set if there are several API keys" }),
        key if keys.secret(key).is_some() => None,
        // The value may be a secret in the wrong place.
        _ => Some(ConfigError::Bounds { name, value: "unknown".into(), bounds: "the name of one of the API keys" }),
    }
}

pub(super) fn metrics_error(prometheus: &Prometheus) -> Option<ConfigError> {
    let is_open = prometheus.username.is_empty() && !prometheus.password.is_empty();
    is_open.then(|| ConfigError::Bounds {
        name: "prometheus.username",
        value: "empty".into(),
        bounds: "set if prometheus.password is set",
    })
}

pub(super) fn demo_error(meetings: &Meetings, is_development: bool, is_open_to_all: bool) -> Option<ConfigError> {
    let bounds = match is_development {
        false if meetings.demo => "false outside development mode",
        true if meetings.has_demo_user() && !is_open_to_all => "false on a node with its own API keys",
        _ => return None,
    };
    Some(ConfigError::Bounds { name: "meetings.demo", value: "true".into(), bounds })
}
