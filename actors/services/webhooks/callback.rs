//! Requests in another form than LiveKit's. Each travels inside an event, so it is queued, stored, adopted and repeated like one.

use crate::service::Webhooks;
use crate::state::{EVENT_BYTES_MAX, TABLE_BYTES_MAX};
use crate::table::{Entry, State, Waiting};
use serde::{Deserialize, Serialize};
use starling_protocol::RoomName;
use starling_protocol::livekit as lk;
use starling_room_logic::PendingWebhook;
use starling_runtime::blob::Blob;
use starling_runtime::clock;
use starling_tables::Table;
use std::collections::BTreeSet;

/// Name of the events whose room has a [`Callback`] as its metadata.
const EVENT: &str = "callback";

/// A signed request to an address that an application has named.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Callback {
    /// `EV_…`. A callback whose id the table has is not sent again.
    pub id: String,
    /// The callbacks of one room reach a URL in their order.
    pub room: RoomName,
    /// The receiver.
    pub url: String,
    /// Encoded parameters that follow the URL's own.
    pub query: String,
    /// Content type and content of a POST; `None` for a GET.
    pub body: Option<(String, String)>,
    /// Token for the Authorization header.
    pub bearer: Option<String>,
}

impl Callback {
    pub(crate) fn of(event: &lk::WebhookEvent) -> Option<Self> {
        if event.event != EVENT {
            return None;
        }
        serde_json::from_str(&event.room.as_ref()?.metadata).ok()
    }

    fn waiting(self, now_ms: i64) -> Waiting {
        let room = lk::Room {
            name: self.room.to_string(),
            metadata: serde_json::json!(self).to_string(),
            ..Default::default()
        };
        let event = lk::WebhookEvent {
            event: EVENT.into(),
            room: Some(room),
            id: self.id.clone(),
            created_at: now_ms / 1_000,
            ..Default::default()
        };
        let event = PendingWebhook { id: self.id, event: Blob::of(&event), ..PendingWebhook::default() };

        Waiting { room_name: self.room, is_in_room: false, event }
    }
}

impl Webhooks {
    /// Stores the callbacks that are new, and then sends them. If the storage fails, the other nodes still have them.
    pub async fn send_callbacks(&self, mut callbacks: Vec<Callback>) {
        if callbacks.is_empty() {
            return;
        }

        // Without the whole table, a callback is sent twice rather than never.
        let _ = self.registry.complete().await;
        let now_ms = clock::calendar().unix_ms;
        let mut ids = BTreeSet::new();
        callbacks.retain(|it| self.registry.table().entry(&it.id).is_none() && ids.insert(it.id.clone()));

        let mut bytes: usize = self.registry.table().waiting().map(|(_, waiting)| waiting.size()).sum();
        let mut events = Vec::new();
        let mut entries = Vec::new();
        for (waiting, queued_us) in callbacks.into_iter().map(|it| it.waiting(now_ms)).zip(now_ms * 1_000..) {
            events.push(waiting.event.clone());
            bytes += waiting.size();
            // The sender warns about the others.
            if waiting.size() <= EVENT_BYTES_MAX && bytes <= TABLE_BYTES_MAX {
                let id = waiting.event.id.clone();
                let sender = self.me.clone();
                entries.push(Entry { id, version: 0, sender, queued_us, state: State::Waiting(Box::new(waiting)) });
            }
        }

        self.registry.publish_all(&entries).await;
        self.send(events);
        self.registry.store().await;
    }
}
