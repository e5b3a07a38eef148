//! Undelivered webhook events, and the queue from the rooms to the webhook sender.

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_media_types::id::RoomKey;
use starling_protocol::RoomName;
use starling_room_logic::PendingWebhook;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// Stage of its room at which an event happens. The parts of a large room send their events from different nodes, in this order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RoomStage {
    /// `room_started`.
    #[default]
    Started,
    /// Any other event.
    Running,
    /// `room_finished`.
    Finished,
}

impl RoomStage {
    /// The stage of the event with this name.
    #[must_use]
    pub fn of(event: &str) -> Self {
        match event {
            "room_started" => Self::Started,
            "room_finished" => Self::Finished,
            _ => Self::Running,
        }
    }
}

/// Asks for undelivered events of rooms that were created before the asking one, and of its own earlier stages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderQuery {
    /// Name of the rooms.
    pub room_name: RoomName,
    /// The receiver.
    pub url: String,
    /// Creation of the asking room, milliseconds since the epoch.
    pub created_ms: i64,
    /// Stage of the event that waits.
    #[serde(default)]
    pub stage: RoomStage,
    /// Its time, before which events of the same stage count too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_ms: Option<i64>,
    /// An event about whose own delivery the node asks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event_id: Option<String>,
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

/// Message to the webhook sender.
#[derive(Debug)]
pub enum WebhookMessage {
    /// Send an event of a room or recording, after its earlier ones.
    Send {
        /// The room, or a number that stands for none.
        room: RoomKey,
        /// The event.
        event: Arc<PendingWebhook>,
    },
    /// The room no longer keeps its events.
    RoomClosed(RoomKey),
    /// Like `RoomClosed`, for a room whose replica is about to be dropped.
    RoomEnded {
        /// The room.
        room: RoomKey,
        /// Receives a value once the room's undelivered events are on their way to the other nodes.
        reply: oneshot::Sender<()>,
    },
    /// Do not send these events: another node does, such as the room's next host.
    Stop {
        /// Name of the room.
        room_name: RoomName,
        /// Ids of the events that the room has kept.
        ids: BTreeSet<String>,
    },
    /// Drop the events with these ids, and report them to their rooms as done.
    Discard(BTreeSet<String>),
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
    /// Passes a message to the sender.
    pub fn push(&self, message: WebhookMessage) {
        // Without a receiver the node is stopping, and the next host of the room sends the event.
        let _ = self.sender.send(message);
    }

    /// The receiving end; `None` after the first call.
    pub fn take_receiver(&self) -> Option<mpsc::UnboundedReceiver<WebhookMessage>> {
        self.receiver.lock().take()
    }
}
