//! Connects the outbox to the table, the other nodes and the sender.

use crate::attempts::Attempts;
use crate::queue::{OrderQuery, WebhookMessage, WebhookQueue};
use crate::state::{Effects, Outbox, Phase};
use crate::table::{Entry, EventTable};
use futures_util::FutureExt;
use parking_lot::{Mutex, MutexGuard};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use starling_jobs::Reach;
use starling_media_types::id::RoomKey;
use starling_room_logic::PendingWebhook;
use starling_runtime::clock;
use starling_runtime::ids::Numbers;
use starling_runtime::reach::SharedReach;
use starling_runtime::service::Routes;
use starling_storage::Storage;
use starling_tables::Registry;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use tokio::task::coop::unconstrained;
use tokio::time::{sleep, timeout};

/// Time for which a starting node looks for others before it adopts events.
const JOIN_WAIT: Duration = Duration::from_secs(3);
/// Longest time between two reconciliations.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The pause after a reconciliation is this many times as long as the reconciliation, whose cost grows with the backlog.
const PAUSE_FACTOR: u32 = 20;

/// Time for which an ending room waits for the sender, which a stopping node may no longer have.
const SENDER_WAIT: Duration = Duration::from_secs(1);

/// The webhook events of one node.
#[derive(Debug)]
pub struct Webhooks {
    /// Events on their way to the sender.
    pub queue: WebhookQueue,
    pub(crate) cluster: Arc<dyn ClusterHandle>,
    pub(crate) reach: Arc<SharedReach>,
    pub(crate) me: MemberId,
    pub(crate) registry: Arc<Registry<EventTable>>,
    /// Locked before the table.
    outbox: Mutex<Outbox>,
    pub(crate) attempts: Arc<Mutex<Attempts>>,
    pub(crate) has_changed: Notify,
    numbers: Numbers,
}

impl Webhooks {
    /// No events yet. The [sender](crate::WebhookSender) reads the stored ones.
    #[must_use]
    pub fn new(cluster: Arc<dyn ClusterHandle>, reach: Arc<SharedReach>, numbers: Numbers, storage: &Storage) -> Self {
        let me = cluster.view().borrow().me.clone();
        // Unrelated nodes in development mode share a folder, and must not adopt each other's events.
        let is_own = storage.database().is_some() || storage.shared().is_some();
        let none = Storage::default();
        let registry = Registry::new(Arc::clone(&cluster), if is_own { storage } else { &none });
        Self {
            queue: WebhookQueue::default(),
            cluster,
            reach,
            outbox: Mutex::new(Outbox::new(me.clone())),
            me,
            registry,
            attempts: Arc::default(),
            has_changed: Notify::new(),
            numbers,
        }
    }

    /// Sends events that no running room keeps, after the earlier ones with their room's name.
    pub fn send(&self, events: impl IntoIterator<Item = PendingWebhook>) {
        let room = self.numbers.room();
        events.into_iter().for_each(|event| self.queue.push(WebhookMessage::Send { room, event: Arc::new(event) }));
        self.queue.push(WebhookMessage::RoomClosed(room));
    }

    /// Returns once the undelivered events of an ended room are on the links to the other nodes. The room must drop its replica only
    /// after that: if this node died in between, no other would have its last events.
    pub async fn end_room(&self, room: RoomKey) {
        let (reply, published) = oneshot::channel();
        self.queue.push(WebhookMessage::RoomEnded { room, reply });
        let _ = timeout(SENDER_WAIT, published).await;
    }

    /// Answers the other nodes, about the table and about the order of events.
    pub fn register(self: &Arc<Self>, routes: &mut Routes) {
        self.registry.register(routes);
        routes.add::<OrderQuery>(self);
    }

    /// Gives all undelivered events to the other nodes, and adopts no more.
    pub async fn prepare_to_stop(&self) {
        self.outbox().phase = Phase::Stopping;
        self.registry.publish_all(&self.reconcile()).await;
    }

    pub(crate) fn outbox(&self) -> MutexGuard<'_, Outbox> {
        self.outbox.lock()
    }

    /// Keeps the table up to date, and never returns.
    pub(crate) async fn run(&self) {
        tokio::join!(self.registry.run(), self.finish_start(), self.keep_reconciled());
    }

    async fn finish_start(&self) {
        sleep(JOIN_WAIT).await;
        // Without the whole table, an event is sent twice rather than never.
        let _ = self.registry.complete().await;
        let mut outbox = self.outbox();
        if outbox.phase == Phase::Starting {
            outbox.phase = Phase::Running;
        }
    }

    async fn keep_reconciled(&self) {
        loop {
            let began = clock::now();
            self.publish(self.reconcile());

            sleep(((clock::now() - began) * PAUSE_FACTOR).min(CHECK_INTERVAL * 4)).await;
            // The interval ends this wait too.
            let _ = timeout(CHECK_INTERVAL, self.has_changed.notified()).await;
        }
    }

    pub(crate) fn publish_events_of(&self, room: RoomKey) {
        self.publish(self.update(|outbox, table, reach| outbox.room_ended(room, table, reach)));
    }

    /// Puts the entries on the links, and leaves the answers to a task: a silent node must not delay later changes.
    fn publish(&self, entries: Vec<Entry>) {
        if entries.is_empty() {
            return;
        }

        let registry = Arc::clone(&self.registry);
        let mut publication = Box::pin(async move { registry.publish_all(&entries).await });
        // The first poll sends the calls, unless Tokio's task budget interrupts it.
        if unconstrained(&mut publication).now_or_never().is_none() {
            tokio::spawn(publication);
        }
    }

    /// Returns the entries to publish.
    pub(crate) fn reconcile(&self) -> Vec<Entry> {
        self.update(Outbox::reconcile)
    }

    fn update(&self, step: impl FnOnce(&mut Outbox, &EventTable, &Reach) -> Effects) -> Vec<Entry> {
        // The lock is held until the sender has the adopted events, so that an `OrderQuery` finds them in one of both places.
        let mut outbox = self.outbox();
        let Effects { entries, adopted, yielded, unstored } =
            step(&mut outbox, &self.registry.table(), &self.reach.get());
        if !entries.is_empty() {
            self.registry.merge(entries.clone());
        }

        if !adopted.is_empty() {
            tracing::info!(count = adopted.len(), "sending webhooks that a lost or restarted node has not delivered");
            self.send(adopted);
        }

        yielded
            .into_iter()
            .for_each(|(room_name, ids)| self.queue.push(WebhookMessage::Stop { room_name: room_name.into(), ids }));

        if unstored > 0 {
            tracing::warn!(
                count = unstored,
                "webhooks are not stored: the limits are 64 MiB for all and 700 kB for one"
            );
        }

        entries
    }
}
