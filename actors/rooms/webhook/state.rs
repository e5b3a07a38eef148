//! Undelivered webhook events, and the queue from the rooms to the webhook sender.

use serde::{Deserialize, Serialize};
use starling_media::id::RoomKey;
use starling_protocol::livekit as lk;
use starling_runtime::blob::Blob;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{mpsc, oneshot};

/// Asks for undelivered events of rooms that were created before the asking one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderQuery {
    /// Name of the rooms.
    pub room_name: String,
    /// The receiver.
    pub url: String,
    /// Creation of the asking room, milliseconds since the epoch.
    pub created_ms: i64,
}

/// Undelivered events of earlier rooms. The greatest answer of all nodes counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum EarlierEvents {
    /// There are none.
    #[default]
    None,
    /// The receiver has just failed on them again: one attempt with a later event may follow.
    Stuck,
    /// They go first.
    Waiting,
}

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
}

/// Name of the room that an event is about.
#[must_use]
pub fn webhook_room_name(event: &lk::WebhookEvent) -> &str {
    let recorded = event.egress_info.as_ref().map(|egress| egress.room_name.as_str());
    event.room.as_ref().map(|room| room.name.as_str()).or(recorded).unwrap_or_default()
}

/// Marks an event as delivered to a URL, and removes it once all URLs have it.
pub(crate) fn mark_delivered(events: &mut Vec<PendingWebhook>, id: &str, url: &str, urls: &[String]) {
    if let Some(event) = events.iter_mut().find(|event| event.id == id) {
        event.delivered.insert(url.to_owned());
    }
    events.retain(|event| !urls.iter().chain(&event.requested).all(|url| event.delivered.contains(url)));
}

/// Message to the webhook sender.
#[derive(Debug)]
pub enum WebhookMessage {
    /// Send an event of a room or recording, after its earlier ones.
    Send {
        /// The room, or a number that stands for the recording.
        room: RoomKey,
        /// The event.
        event: Arc<PendingWebhook>,
    },
    /// Do not send these events: the room's next host does.
    Stop {
        /// Name of the room.
        room_name: String,
        /// Ids of the events that the room has kept.
        ids: BTreeSet<String>,
    },
    /// Look for events of earlier rooms with a name.
    Query {
        /// The room and the receiver.
        query: OrderQuery,
        /// Receives the result.
        reply: oneshot::Sender<EarlierEvents>,
    },
}

/// Queue from the rooms to the webhook sender. The sender takes each message at once.
#[derive(Debug)]
pub struct WebhookQueue {
    sender: mpsc::UnboundedSender<WebhookMessage>,
    receiver: Mutex<Option<mpsc::UnboundedReceiver<WebhookMessage>>>,
}

impl Default for WebhookQueue {
    fn default() -> Self {
        let (sender, receiver) = mpsc::unbounded_channel();
        Self { sender, receiver: Mutex::new(Some(receiver)) }
    }
}

impl WebhookQueue {
    pub(crate) fn push(&self, message: WebhookMessage) {
        // Without a receiver the node is stopping, and the next host of the room sends the event.
        let _ = self.sender.send(message);
    }

    /// The receiving end; `None` after the first call.
    pub fn take_receiver(&self) -> Option<mpsc::UnboundedReceiver<WebhookMessage>> {
        self.receiver.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}
