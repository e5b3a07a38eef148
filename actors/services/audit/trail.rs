//! The audit trail's service: takes events without blocking, and exchanges, stores, searches and erases the entries.

use crate::entry::AuditEntry;
use crate::event::AuditEvent;
use crate::filter::AuditFilter;
use crate::intake::Intake;
use crate::table::AuditTable;
use parking_lot::Mutex;
use starling_cluster::messaging::ClusterHandle;
use starling_protocol::RoomName;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::service::Routes;
use starling_storage::Storage;
use starling_tables::{ExportedTable, Registry, Table};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// Pause after entries were sent, so that a burst of events shares its calls and writes.
const PUBLISH_PAUSE: Duration = Duration::from_millis(250);
/// Interval at which higher counts are sent. A crash loses the repeats of this time, but not their entry.
const COUNT_INTERVAL: Duration = Duration::from_secs(10);
/// Time that a stopping node spends on its last entries.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
/// Entries that a search reads before other tasks get the table and a turn.
const SCAN_CHUNK: usize = 1_000;

/// This node's copy of the audit trail.
#[derive(Debug)]
pub struct AuditTrail {
    /// `audit.keep`.
    keep: Duration,
    intake: Mutex<Intake>,
    has_new_entry: Notify,
    /// Set once the node has joined its cluster. Earlier events wait in the intake.
    registry: OnceLock<Arc<Registry<AuditTable>>>,
}

impl AuditTrail {
    /// A trail whose entries last for `keep`; zero = until their pool is full.
    pub fn new(keep: Duration) -> Arc<Self> {
        let keep = if keep.is_zero() { Duration::MAX } else { keep };
        Arc::new(Self { keep, intake: Mutex::default(), has_new_entry: Notify::new(), registry: OnceLock::new() })
    }

    /// Adds an event, which reaches the storage and the other nodes in the background.
    pub fn record(&self, event: &AuditEvent) {
        let outcome = self.intake.lock().add(event, clock::calendar(), rand::random());
        if outcome.is_dropped {
            count_dropped("rate", 1);
        }
        if outcome.is_new {
            self.has_new_entry.notify_one();
        }
    }

    /// Returns the task that exchanges the entries with the other nodes and the storage, and never ends.
    pub fn start(
        self: Arc<Self>,
        cluster: Arc<dyn ClusterHandle>,
        storage: &Storage,
        routes: &mut Routes,
    ) -> impl Future<Output = ()> + use<> {
        let registry = Arc::clone(self.registry.get_or_init(|| Registry::with_retention(cluster, storage, self.keep)));
        registry.register(routes);
        async move {
            tokio::join!(registry.run(), self.keep_published(&registry));
        }
    }

    /// Sends and stores the last entries of a node that stops.
    pub async fn stop(&self) {
        let Some(registry) = self.registry.get() else { return };
        let entries = self.take_entries(registry);
        let stored = async { tokio::join!(registry.publish_all(&entries), registry.store()).1 };
        if timeout(STOP_TIMEOUT, stored).await != Ok(true) {
            tracing::warn!(limit = ?STOP_TIMEOUT, "the last entries of the audit trail were not stored in time");
        }
    }

    /// Up to `limit` matching entries before the one with this id, the newest first.
    pub async fn search(
        &self,
        filter: &AuditFilter,
        before: Option<String>,
        limit: usize,
    ) -> Result<Vec<AuditEntry>, Unavailable> {
        let registry = self.current().await?;
        // The registry drops expired entries only once an hour.
        let expiry_ms = registry.expiry_time_ms();
        let is_wanted = |entry: &AuditEntry| !AuditTable::has_expired(entry, expiry_ms) && filter.matches(entry);
        Ok(select(registry, before, limit, |entry| is_wanted(entry).then(|| entry.clone())).await)
    }

    /// The table, for backups.
    pub async fn table(&self) -> Result<&dyn ExportedTable, Unavailable> {
        Ok(self.current().await?)
    }

    /// Replaces a person's names and addresses on all nodes. `is_person` gets actors and objects, such as `password:ada` or an
    /// identity. Returns the number of entries.
    ///
    /// # Errors
    /// [`Unavailable`] if this node lacks the trail, or the storage fails.
    pub async fn erase_person(
        &self,
        is_person: impl Fn(&RoomName, &str) -> bool,
        dry_run: bool,
    ) -> Result<usize, Unavailable> {
        self.erase(move |entry| entry.without_person(&is_person), dry_run).await
    }

    /// Replaces the names of a room, its breakout rooms and their people on all nodes. Returns the number of entries.
    ///
    /// # Errors
    /// As [`Self::erase_person`].
    pub async fn erase_room(&self, room: &RoomName, dry_run: bool) -> Result<usize, Unavailable> {
        self.erase(|entry| entry.without_room(room), dry_run).await
    }

    async fn erase(
        &self,
        erased: impl Fn(&AuditEntry) -> Option<AuditEntry>,
        dry_run: bool,
    ) -> Result<usize, Unavailable> {
        let registry = self.current().await?;
        let entries = select(registry, None, usize::MAX, erased).await;
        if dry_run {
            return Ok(entries.len());
        }

        registry.publish_all(&entries).await;
        // Also without entries: this may repeat a request that the storage failed.
        if !registry.store().await {
            return Err(Unavailable::new("the erasure in the audit trail is not stored, because the storage fails"));
        }
        Ok(entries.len())
    }

    /// The registry, once it has the whole trail and all events of this node.
    async fn current(&self) -> Result<&Registry<AuditTable>, Unavailable> {
        let registry = self.registry.get().ok_or_else(|| Unavailable::new("node is starting"))?;
        registry.complete().await?;
        self.publish(registry).await;
        Ok(registry)
    }

    async fn keep_published(&self, registry: &Registry<AuditTable>) {
        loop {
            self.publish(registry).await;
            count_dropped("full", registry.table().take_displaced());
            metrics::gauge!("starling_audit_trail_entries").set(registry.table().len() as f64);

            sleep(PUBLISH_PAUSE).await;
            // The interval ends this wait too.
            let _ = timeout(COUNT_INTERVAL, self.has_new_entry.notified()).await;
        }
    }

    async fn publish(&self, registry: &Registry<AuditTable>) {
        let entries = self.take_entries(registry);
        if !entries.is_empty() {
            registry.publish_all(&entries).await;
        }
    }

    /// Moves the intake's entries into the table. The intake stays locked, so that a search finds each entry in one of the two.
    fn take_entries(&self, registry: &Registry<AuditTable>) -> Vec<AuditEntry> {
        let mut intake = self.intake.lock();
        let entries = intake.take();
        if !entries.is_empty() {
            registry.merge(entries.clone());
        }
        entries
    }
}

/// Up to `limit` results of `pick` for the entries before an id, the newest first.
async fn select(
    registry: &Registry<AuditTable>,
    mut before: Option<String>,
    limit: usize,
    pick: impl Fn(&AuditEntry) -> Option<AuditEntry>,
) -> Vec<AuditEntry> {
    let mut found = Vec::new();
    loop {
        {
            let table = registry.table();
            let chunk: Vec<&AuditEntry> = table.before(before.as_deref()).take(SCAN_CHUNK).collect();
            before = chunk.last().map(|entry| entry.id.clone());
            found.extend(chunk.into_iter().filter_map(&pick).take(limit - found.len()));
        }

        if before.is_none() || found.len() == limit {
            return found;
        }
        tokio::task::yield_now().await;
    }
}

fn count_dropped(reason: &'static str, count: usize) {
    metrics::counter!("starling_audit_trail_dropped_total", "reason" => reason).increment(count as u64);
}
