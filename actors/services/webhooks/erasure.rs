//! Drops the undelivered events about an erased meeting or person.

use crate::callback::Callback;
use crate::queue::WebhookMessage;
use crate::service::Webhooks;
use crate::table::State;
use starling_protocol::livekit as lk;
use starling_room_logic::PendingWebhook;
use starling_runtime::blob::Blob;
use starling_runtime::calls::Unavailable;
use starling_tables::PurgedTable;
use std::collections::{BTreeMap, BTreeSet};

/// An event that a receiver has not accepted yet.
#[derive(Clone, Debug)]
pub struct QueuedEvent {
    /// The event.
    pub event: lk::WebhookEvent,
    /// The request that is sent in its place.
    pub callback: Option<Callback>,
}

impl Webhooks {
    /// The table, for erasures.
    pub fn table(&self) -> &dyn PurgedTable {
        &*self.registry
    }

    /// The wanted events among those of the table and those that only this node has.
    ///
    /// # Errors
    /// [`Unavailable`] until this node has the table.
    pub async fn queued(&self, is_wanted: impl Fn(&QueuedEvent) -> bool) -> Result<Vec<QueuedEvent>, Unavailable> {
        self.registry.complete().await?;
        let copy = |pending: &PendingWebhook| (pending.id.clone(), pending.event.clone());
        let mut events: BTreeMap<String, Blob> = self.outbox().events().map(copy).collect();
        events.extend(self.registry.table().waiting().map(|(_, waiting)| copy(&waiting.event)));

        let mut wanted = Vec::new();
        for event in events.values().filter_map(|event| event.read::<lk::WebhookEvent>().ok()) {
            let queued = QueuedEvent { callback: Callback::of(&event), event };
            if is_wanted(&queued) {
                wanted.push(queued);
            }
            tokio::task::consume_budget().await;
        }

        Ok(wanted)
    }

    /// Ends events as if they were delivered. A running room keeps its events until its host discards them too.
    pub async fn discard(&self, ids: BTreeSet<String>) {
        if ids.is_empty() {
            return;
        }
        for id in &ids {
            self.outbox().end(id, State::Done);
        }
        self.queue.push(WebhookMessage::Discard(ids));
        self.registry.publish_all(&self.reconcile()).await;
    }
}
