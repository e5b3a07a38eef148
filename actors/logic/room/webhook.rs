//! Webhook events that a room keeps until they are delivered.

use serde::{Deserialize, Serialize};
use starling_actor_types::blob::Blob;
use starling_protocol::livekit as lk;
use std::collections::BTreeSet;

/// An event that at least one URL has not received.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PendingWebhook {
    /// `EV_…`; the same however often the event is sent.
    pub id: String,
    /// `lk::WebhookEvent`.
    pub event: Blob,
    /// URLs that have received it, or do not want it.
    pub delivered: BTreeSet<String>,
    /// URLs that the request of a recording names for its events, besides those of the configuration.
    pub requested: BTreeSet<String>,
    /// Creation of the event's room in milliseconds since the epoch, which orders rooms with the same name; 0 = unknown.
    pub room_created_ms: i64,
    /// Whether other parts of a large room may have events that go first.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub follows_other_parts: bool,
    /// In a large room: the time of the event in Unix milliseconds, which orders it among those of other parts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_ms: Option<i64>,
    /// Whether the room has had the event at another node, or was about to take it there.
    #[serde(skip)]
    pub is_inherited: bool,
}

/// Name of the room that an event is about.
#[must_use]
pub fn webhook_room_name(event: &lk::WebhookEvent) -> &str {
    let recorded = event.egress_info.as_ref().map(|egress| egress.room_name.as_str());
    event.room.as_ref().map(|room| room.name.as_str()).or(recorded).unwrap_or_default()
}

/// Marks an event as delivered to a URL, and removes it once all URLs have it.
pub fn mark_delivered(events: &mut Vec<PendingWebhook>, id: &str, url: &str, urls: &[String]) {
    if let Some(event) = events.iter_mut().find(|event| event.id == id) {
        event.delivered.insert(url.to_owned());
    }
    events.retain(|event| !urls.iter().chain(&event.requested).all(|url| event.delivered.contains(url)));
}
