//! Keeps a table the same on all nodes.

use crate::calls::{About, Compare, Merge, SyncAgain};
use crate::digest::{Digest, Transfer, entries_of};
use crate::persistence::Persistence;
use crate::replica::Replica;
use crate::table::Table;
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use parking_lot::{Mutex, MutexGuard};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::node_calls::{call_node, ids, other_nodes, silent};
use starling_runtime::service::{CallError, CallRejection, Handler, Request, Routes};
use starling_runtime::steady_clock::SteadyClock;
use starling_runtime::zones::{SECOND_COPY_WAIT, Spread, spread_within};
use starling_storage::Storage;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

const CALL_TIMEOUT: Duration = Duration::from_secs(1);
/// Bytes of the entries in one call, so that it is answered in time.
const BATCH_BYTES_MAX: usize = 600_000;
const SYNC_INTERVAL: Duration = Duration::from_secs(1);
/// Time after its start for which a node waits for the tables of all other nodes. After it, one table suffices.
const ALL_TABLES_WAIT: Duration = Duration::from_secs(2);
/// Time for which a request waits until a node that has just started has the table.
const START_WAIT: Duration = Duration::from_secs(5);
/// Time in which another node has to send the entries that this one lacks.
const CATCH_UP_WAIT: Duration = Duration::from_secs(10);

/// Progress of the exchange with the other nodes and the storage.
#[derive(Debug, Default)]
struct Exchange {
    /// Nodes that have acknowledged the whole table.
    synced: BTreeSet<MemberId>,
    /// Nodes that have sent their whole table, or whose version has none.
    received: BTreeSet<MemberId>,
    /// Nodes that have sent changes. If one of them dies, its last change may have reached only some nodes.
    writers: BTreeSet<MemberId>,
    transfer: Transfer,
    /// Whether the storage has been read.
    was_read: bool,
    /// Whether another node has sent its whole table.
    was_sent: bool,
    is_complete: bool,
}

/// This node's copy of a table.
#[derive(Debug)]
pub struct Registry<T> {
    cluster: Arc<dyn ClusterHandle>,
    pub(crate) persistence: Persistence,
    started: Instant,
    /// Time for which entries are kept after they have expired.
    retention: Duration,
    clock: Mutex<SteadyClock>,
    /// The latest time by which entries expire.
    expiry_limit_ms: AtomicI64,
    table: Mutex<Replica<T>>,
    exchange: Mutex<Exchange>,
    changes: watch::Sender<()>,
}

impl<T: Table> Registry<T> {
    /// An empty table, which [`Self::run`] fills.
    pub fn new(cluster: Arc<dyn ClusterHandle>, storage: &Storage) -> Arc<Self> {
        Self::with_retention(cluster, storage, Duration::ZERO)
    }

    /// Like [`Self::new`], but keeps each entry for this much longer than [`Table::has_expired`] does, for tables whose retention is a
    /// setting.
    pub fn with_retention(cluster: Arc<dyn ClusterHandle>, storage: &Storage, retention: Duration) -> Arc<Self> {
        Arc::new(Self { retention, ..Self::with(cluster, Persistence::of(storage)) })
    }

    pub(crate) fn with(cluster: Arc<dyn ClusterHandle>, persistence: Persistence) -> Self {
        Self {
            cluster,
            persistence,
            started: clock::now(),
            retention: Duration::ZERO,
            clock: Mutex::new(SteadyClock::new(clock::calendar())),
            expiry_limit_ms: AtomicI64::new(i64::MAX),
            table: Mutex::default(),
            exchange: Mutex::default(),
            changes: watch::Sender::default(),
        }
    }

    /// Answers the other copies of the table.
    pub fn register(self: &Arc<Self>, routes: &mut Routes) {
        routes.add::<About<T, Merge>>(self);
        routes.add::<About<T, Compare>>(self);
        routes.add::<About<T, SyncAgain>>(self);
    }

    /// The time for [`Table::has_expired`].
    pub fn expiry_time_ms(&self) -> i64 {
        let now_ms = self.clock.lock().read(clock::calendar()).earliest_ms;
        now_ms.min(self.expiry_limit_ms.load(Ordering::Relaxed)).saturating_sub(clock::millis(self.retention))
    }

    /// Lets entries expire by no later time than this one, which other nodes have confirmed.
    pub fn limit_expiry(&self, time_ms: i64) {
        self.expiry_limit_ms.store(time_ms, Ordering::Relaxed);
    }

    /// Keeps the other nodes and the storage up to date, and never returns.
    pub async fn run(&self) {
        tokio::join!(self.keep_written(), self.keep_repaired(), self.keep_synced());
    }

    /// The table, to read it. Changes go through [`Self::merge`] or [`Self::publish`].
    pub fn table(&self) -> MutexGuard<'_, Replica<T>> {
        self.table.lock()
    }

    /// Changes with the table.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// Takes the result of reading the storage. Returns whether the storage or another node has provided the whole table.
    pub(crate) fn record_read(&self, is_whole: bool) -> bool {
        let mut exchange = self.exchange.lock();
        exchange.was_read |= is_whole;
        self.changes.send_replace(());
        (exchange.was_read || exchange.was_sent) && !self.persistence.lacks_source()
    }

    /// Waits until the storage has been read.
    pub async fn read(&self) {
        let mut changes = self.changes();
        while !self.exchange.lock().was_read && changes.changed().await.is_ok() {}
    }

    /// Has the table compared with all other nodes.
    pub(crate) fn sync_again(&self) {
        self.exchange.lock().synced.clear();
    }

    /// Whether this node has the whole table, so that an entry which it lacks does not exist.
    pub fn is_complete(&self) -> bool {
        let mut exchange = self.exchange.lock();
        if !exchange.is_complete && !self.persistence.lacks_source() {
            let has_all = other_nodes(&*self.cluster).iter().all(|other| exchange.received.contains(other));
            let is_late = clock::now() > self.started + ALL_TABLES_WAIT;
            exchange.is_complete = exchange.was_read && has_all || exchange.was_sent && (has_all || is_late);
        }
        exchange.is_complete
    }

    /// The time since this node's start, as long as its own disk is its only source.
    pub fn time_unconfirmed(&self) -> Option<Duration> {
        (self.persistence.shared.is_none() && !self.exchange.lock().was_sent).then(|| clock::now() - self.started)
    }

    /// Waits until [`Self::is_complete`].
    ///
    /// # Errors
    /// [`Unavailable`] if neither the storage nor the other nodes provide the table in time.
    pub async fn complete(&self) -> Result<(), Unavailable> {
        let waiting = async {
            while !self.is_complete() {
                sleep(Duration::from_millis(20)).await;
            }
        };

        let error = |_| {
            let hint = if self.persistence.lacks_source() {
                " (if its data_dir has tables.redb.damaged, delete that and restore a backup)"
            } else if self.persistence.shared.is_some() {
                " (check its bucket with `starling status`)"
            } else {
                ""
            };
            Unavailable::new(format!("this node has not read the {} yet{hint}", T::NAME))
        };
        timeout(START_WAIT, waiting).await.map_err(error)
    }

    /// Waits until this node has all changes that another one has now. A node without the table counts as done.
    pub(crate) async fn catch_up(&self, source: &MemberId) -> Result<(), Unavailable> {
        self.exchange.lock().received.remove(source);
        match self.call(source, SyncAgain).await {
            Ok(_) => {}
            Err(CallError::Unsupported { .. }) => return Ok(()),
            Err(_) => return Err(silent(source)),
        }

        let waiting = async {
            while !self.exchange.lock().received.contains(source) {
                sleep(Duration::from_millis(20)).await;
            }
        };
        timeout(CATCH_UP_WAIT, waiting).await.map_err(|_| silent(source))
    }

    /// Applies changes to this node's copy. Returns whether they are new.
    pub fn merge(&self, entries: Vec<T::Entry>) -> bool {
        let is_changed = self.table().merge(entries, self.expiry_time_ms());
        self.persistence.has_work.notify_one();
        self.changes.send_replace(());
        is_changed
    }

    /// Like [`Self::merge`], for entries from the storage or from another node.
    pub(crate) fn merge_found(&self, entries: Vec<T::Entry>) -> bool {
        // An empty node may return a change that this one has sent.
        let before = self.table().len;
        let is_changed = self.merge(entries);
        if let Some(database) = &self.persistence.database {
            database.has_entries.fetch_or(self.table().len > before, Ordering::Relaxed);
        }
        is_changed
    }

    /// Applies a change here and on the other nodes. Those that do not answer get it with the next sync. Without a bucket, it
    /// waits up to [`SECOND_COPY_WAIT`] for a node in another zone, as long as one is alive.
    pub async fn publish(&self, entry: T::Entry) {
        self.publish_all(&[entry]).await;
    }

    /// Like [`Self::publish`], for several changes.
    pub async fn publish_all(&self, entries: &[T::Entry]) {
        self.merge(entries.to_vec());
        self.persistence.request();
        let send = async |to: MemberId| {
            let mut delivery = Delivery { exchange: &self.exchange, to: &to, is_acknowledged: false };
            delivery.is_acknowledged = self.send_all(&to, entries).await;
            delivery.is_acknowledged.then(|| to.clone())
        };
        let others = other_nodes(&*self.cluster);

        // A node that is missing only for a moment may be back before the next sync looks at the view.
        self.exchange.lock().synced.retain(|member| others.contains(member));
        let receivers = join_all(others.into_iter().map(send)).await;

        let outside = self.nodes_in_other_zones();
        let is_spread = outside.is_empty() || receivers.iter().flatten().any(|node| outside.contains(node));
        if is_spread || self.persistence.shared.is_some() {
            return;
        }

        if !spread_within(SECOND_COPY_WAIT, || self.send_to_other_zones(entries)).await {
            tracing::warn!("no node in another zone has acknowledged a change of the {}", T::NAME);
        }
    }

    fn nodes_in_other_zones(&self) -> Vec<MemberId> {
        let view = Arc::clone(&self.cluster.view().borrow());
        ids(Spread::on(&view, [&view.me]).widening(&view))
    }

    /// Returns whether a node in another zone has answered, or none is alive.
    async fn send_to_other_zones(&self, entries: &[T::Entry]) -> bool {
        let outside = self.nodes_in_other_zones();
        let mut calls = FuturesUnordered::new();
        for node in &outside {
            calls.push(self.send_all(node, entries));
        }

        while let Some(is_acknowledged) = calls.next().await {
            if is_acknowledged {
                return true;
            }
        }
        outside.is_empty()
    }

    async fn call<R>(&self, to: &MemberId, request: R) -> Result<<About<T, R> as Request>::Answer, CallError>
    where
        About<T, R>: Request,
    {
        call_node(&*self.cluster, to, &About::<T, R>::from(request), CALL_TIMEOUT).await
    }

    fn receive(&self, from: MemberId, entries: Vec<T::Entry>, is_last: bool) {
        let is_changed = self.merge_found(entries);
        let mut exchange = self.exchange.lock();
        exchange.transfer.received(&from, is_last, clock::now());
        if is_changed {
            exchange.writers.insert(from.clone());
        }

        if is_last {
            exchange.was_sent = true;
            exchange.received.insert(from);
        }
    }

    fn digest(&self) -> Digest {
        self.table().digest.clone()
    }

    async fn keep_synced(&self) {
        let mut view = self.cluster.view();
        loop {
            self.sync().await;
            // Views of a large cluster change all the time.
            sleep(SYNC_INTERVAL / 10).await;
            if self.is_complete() {
                let _ = timeout(SYNC_INTERVAL, view.changed()).await;
            }
        }
    }

    /// Compares the table with the nodes that may lack a part of it, and sends the parts that differ.
    async fn sync(&self) {
        let mut others = other_nodes(&*self.cluster);
        {
            let mut exchange = self.exchange.lock();
            if exchange.writers.iter().any(|writer| !others.contains(writer)) {
                self.persistence.request();
                exchange.writers.clear();
                exchange.synced.clear();
            }

            exchange.synced.retain(|member| others.contains(member));
            exchange.received.retain(|member| others.contains(member));
            others.retain(|member| !exchange.synced.contains(member));
            if others.is_empty() || !(exchange.was_read || exchange.was_sent) || self.persistence.lacks_source() {
                return;
            }

            // Before the table is compared, so that a change which fails meanwhile causes another round.
            exchange.synced.extend(others.iter().cloned());
        }

        let digest = self.digest();
        let send = async |to: MemberId| {
            let mut delivery = Delivery { exchange: &self.exchange, to: &to, is_acknowledged: false };
            let Some(entries) = self.entries_for(&to, digest.clone()).await else { return };
            delivery.is_acknowledged = self.send_all(&to, &entries).await && self.send(&to, "[]".into(), true).await;
        };
        join_all(others.into_iter().map(send)).await;
    }

    /// The entries that a node may lack; `None` if it does not answer, or is receiving those of another node.
    async fn entries_for(&self, to: &MemberId, digest: Digest) -> Option<Vec<T::Entry>> {
        match self.call(to, Compare { digest }).await {
            Ok(parts) => Some(entries_of(&**self.table(), &parts?)),
            Err(CallError::Unsupported { .. }) => Some(Vec::new()),
            Err(_) => None,
        }
    }

    /// Returns whether the node has answered.
    async fn send_all(&self, to: &MemberId, entries: &[T::Entry]) -> bool {
        let mut batches: Vec<_> = entries.chunks(T::BATCH_MAX).collect();
        while let Some(batch) = batches.pop() {
            let Ok(json) = serde_json::to_string(batch) else { return false };
            if json.len() > BATCH_BYTES_MAX && batch.len() > 1 {
                batches.extend(batch.chunks(batch.len() / 2));
            } else if !self.send(to, json, false).await {
                return false;
            }
        }

        true
    }

    /// Returns whether the node has answered.
    async fn send(&self, to: &MemberId, entries: String, is_last: bool) -> bool {
        match self.call(to, Merge { entries, is_last }).await {
            Ok(_) => true,
            // The node's version does not have this table.
            Err(CallError::Unsupported { .. }) => {
                self.exchange.lock().received.insert(to.clone());
                true
            }
            Err(_) => false,
        }
    }
}

impl<T: Table> Handler<About<T, Merge>> for Registry<T> {
    async fn handle(&self, from: &MemberId, About { request, .. }: About<T, Merge>) -> Result<bool, CallRejection> {
        let entries = serde_json::from_str(&request.entries);
        let entries =
            entries.map_err(|error| CallRejection::Unsupported(format!("unreadable {}: {error}", T::NAME)))?;
        self.receive(from.clone(), entries, request.is_last);
        Ok(true)
    }
}

impl<T: Table> Handler<About<T, Compare>> for Registry<T> {
    async fn handle(&self, from: &MemberId, about: About<T, Compare>) -> Result<Option<Vec<u8>>, CallRejection> {
        let own = self.digest();
        Ok(self.exchange.lock().transfer.request(from, &about.request.digest, &own, clock::now()))
    }
}

impl<T: Table> Handler<About<T, SyncAgain>> for Registry<T> {
    async fn handle(&self, from: &MemberId, _: About<T, SyncAgain>) -> Result<bool, CallRejection> {
        self.exchange.lock().synced.remove(from);
        Ok(true)
    }
}

pub(crate) fn now_ms() -> i64 {
    clock::calendar().unix_ms
}

/// Entries on their way to a node. Without an acknowledgement, also if the request is cancelled, the next sync includes the node.
struct Delivery<'a> {
    exchange: &'a Mutex<Exchange>,
    to: &'a MemberId,
    is_acknowledged: bool,
}

impl Drop for Delivery<'_> {
    fn drop(&mut self) {
        if !self.is_acknowledged {
            self.exchange.lock().synced.remove(self.to);
        }
    }
}
