//! The section `webhook` of the configuration.

use serde::{Deserialize, Serialize};

/// Webhooks about rooms and recordings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Webhook {
    /// URLs that receive every event; empty = webhooks are off.
    pub urls: Vec<String>,
    /// API key whose secret signs the events; empty = the only one.
    pub api_key: String,
    /// Selection of events.
    pub filter_params: WebhookFilter,
}

/// Selects events by their names, such as `room_started`. Both lists empty = all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WebhookFilter {
    /// Only these events are sent; `exclude_events` then has no effect.
    pub include_events: Vec<String>,
    /// These events are not sent.
    pub exclude_events: Vec<String>,
}

impl WebhookFilter {
    /// Whether an event is sent.
    #[must_use]
    pub fn allows(&self, event: &str) -> bool {
        let is_in = |list: &[String]| list.iter().any(|name| name == event);
        if self.include_events.is_empty() { !is_in(&self.exclude_events) } else { is_in(&self.include_events) }
    }
}
