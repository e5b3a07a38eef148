//! Keeps undelivered events in the node's database, and sends them after a restart unless the other nodes have taken them over.

use super::WebhookSender;
use super::outbox::{Outbox, Row};
use starling_cluster::member::MemberId;
use starling_runtime::encoding::{decode, encode};
use starling_runtime::node_calls::other_nodes;
use starling_storage::{RowChange, log_failure};
use starling_webhooks::COPIES_MAX;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

const TABLE: &str = "webhooks";
/// Time in which changes are collected for one write. Events that are delivered within it never reach the disk.
const WRITE_DELAY: Duration = Duration::from_millis(100);
/// Interval at which the other nodes are noted while events wait, and at which a failed write is repeated.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Time for which a starting node looks for the nodes that its previous process knew.
const JOIN_WAIT: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct StoredEvents {
    outbox: Mutex<Outbox>,
    has_changed: Notify,
    /// The rows of a write until it has succeeded. `None` until the stored events are read: a write could replace them.
    unwritten: tokio::sync::Mutex<Option<Vec<RowChange>>>,
}

impl StoredEvents {
    pub(super) fn change(&self, change: impl FnOnce(&mut Outbox)) {
        change(&mut self.outbox());
        self.has_changed.notify_one();
    }

    fn outbox(&self) -> MutexGuard<'_, Outbox> {
        self.outbox.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl WebhookSender {
    /// Queues the events of the previous process, and stores later ones from now on.
    pub(super) async fn restore_events(self: &Arc<Self>) {
        let Some(database) = self.context.storage.database() else { return };
        let Ok(rows) = database.read(TABLE).await else {
            return tracing::error!("the database cannot be read, so webhooks are not stored until the next start");
        };
        let read = |row: &Vec<u8>| decode::<Row>(row).inspect_err(|error| log_failure("read", TABLE, error)).ok();
        let (events, others) = self.stored.outbox().load(rows.iter().filter_map(read).collect());
        // The other nodes may have refused some of so many events.
        if events.len() > COPIES_MAX || (!events.is_empty() && !self.have_survived(&others).await) {
            tracing::info!(count = events.len(), "sending webhooks that were not delivered before the restart");
            let room = self.context.numbers.room();
            events.iter().for_each(|event| self.add_event(room, event));
        }
        *self.stored.unwritten.lock().await = Some(Vec::new());
        tokio::spawn(Arc::clone(self).keep_events_stored());
    }

    /// Whether there were other processes, and all of them still run.
    async fn have_survived(&self, others: &[MemberId]) -> bool {
        let mut views = self.context.cluster.view();
        let met = views.wait_for(|view| others.iter().all(|other| view.alive(other).is_some()));
        !others.is_empty() && timeout(JOIN_WAIT, met).await.is_ok_and(|met| met.is_ok())
    }

    async fn keep_events_stored(self: Arc<Self>) {
        loop {
            if !self.store_events().await {
                sleep(CHECK_INTERVAL).await;
            } else if self.stored.outbox().is_empty() {
                self.stored.has_changed.notified().await;
            } else {
                // The interval ends this wait too.
                let _ = timeout(CHECK_INTERVAL, self.stored.has_changed.notified()).await;
            }
            sleep(WRITE_DELAY).await;
        }
    }

    /// Writes the undelivered events to the disk. Returns whether that has succeeded.
    pub(crate) async fn store_events(&self) -> bool {
        let mut unwritten = self.stored.unwritten.lock().await;
        let Some((database, rows)) = self.context.storage.database().zip(unwritten.as_mut()) else { return false };
        // A failed write goes first. Meanwhile changes wait in the outbox, whose size is limited.
        if database.write(TABLE, rows.clone()).await.is_err() {
            return false;
        }
        let changes = self.stored.outbox().take_changes(other_nodes(&*self.context.cluster));
        *rows =
            changes.into_iter().map(|(key, row)| (key, row.and_then(|row| encode(&row).ok()).map(Vec::from))).collect();
        database.write(TABLE, rows.clone()).await.map(|()| rows.clear()).is_ok()
    }
}
