//! Checks of settings whose omission would silently admit strangers or drop data.

use super::Config;
use super::error::ConfigError;
use starling_openid::EVERY_DOMAIN;

pub(super) fn errors(config: &Config) -> impl Iterator<Item = ConfigError> {
    [openid_error(config), webhook_key_error(config), metrics_error(config), demo_error(config)].into_iter().flatten()
}

fn openid_error(config: &Config) -> Option<ConfigError> {
    let openid = &config.meetings.openid;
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
fn webhook_key_error(config: &Config) -> Option<ConfigError> {
    if config.webhook.urls.is_empty() || config.keys.is_empty() {
        return None;
    }

    let name = "webhook.api_key";
    match config.webhook.api_key.as_str() {
        "" if config.keys.iter().count() == 1 => None,
        "" => Some(ConfigError::Bounds { name, value: "empty".into(), bounds: "set if there are several API keys" }),
        key if config.keys.secret(key).is_some() => None,
        // The value may be a secret in the wrong place.
        _ => Some(ConfigError::Bounds { name, value: "unknown".into(), bounds: "the name of one of the API keys" }),
    }
}

fn metrics_error(config: &Config) -> Option<ConfigError> {
    let is_open = config.prometheus.username.is_empty() && !config.prometheus.password.is_empty();
    is_open.then(|| ConfigError::Bounds {
        name: "prometheus.username",
        value: "empty".into(),
        bounds: "set if prometheus.password is set",
    })
}

fn demo_error(config: &Config) -> Option<ConfigError> {
    let bounds = match config.development {
        false if config.meetings.demo => "false outside development mode",
        true if config.meetings.has_demo_user() && !config.is_open_to_all() => "false on a node with its own API keys",
        _ => return None,
    };
    Some(ConfigError::Bounds { name: "meetings.demo", value: "true".into(), bounds })
}
