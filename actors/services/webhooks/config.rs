//! The section `webhook` of the configuration.

use serde::{Deserialize, Serialize};

const EVENTS: [&str; 12] = [
    "room_started",
    "room_finished",
    "participant_joined",
    "participant_left",
    "participant_connection_aborted",
    "track_published",
    "track_unpublished",
    "egress_started",
    "egress_updated",
    "egress_ended",
    "ingress_started",
    "ingress_ended",
];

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

    /// The names in both lists that no event has.
    pub fn unknown_events(&self) -> impl Iterator<Item = &String> {
        self.include_events.iter().chain(&self.exclude_events).filter(|name| !EVENTS.contains(&name.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelt_events_of_both_lists_are_found() {
        let filter = WebhookFilter {
            include_events: vec!["room_started".into(), "room_ended".into()],
            exclude_events: vec!["Track_Published".into()],
        };
        assert_eq!(Vec::from_iter(filter.unknown_events()), ["room_ended", "Track_Published"]);
    }
}
