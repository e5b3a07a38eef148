//! A node's access to the objects of the cluster.

use crate::agreement::{Agreement, Retention};
use crate::catalog::Catalog;
use crate::conversion_queue::ConversionQueue;
use crate::entry::Entry;
use crate::files::UploadLimits;
use crate::keys::Kind;
use crate::plan::{Measured, Nodes};
use crate::quota::Reservations;
use crate::wire::NODE_CALL_TIMEOUT;
use parking_lot::{Mutex, MutexGuard};
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock::{self, Calendar};
use starling_runtime::node_calls::call_node;
use starling_runtime::service::{CallError, Request};
use starling_storage::{Storage, Store};
use starling_tables::{PurgedTable, Registry, Replica, Table};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, OwnedMutexGuard, watch};

/// Entries that are handled before other tasks get a turn.
pub(crate) const CHUNK: usize = 500;

/// Limits and retention of objects. A time of zero means forever.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectsConfig {
    /// Chat files.
    pub uploads: UploadLimits,
    /// Reports of rooms.
    pub keep_reports: Duration,
    /// Chat, notes and polls of rooms.
    pub keep_content: Duration,
    /// Recordings.
    pub keep_recordings: Duration,
    /// Whether this node gives up copies of recordings for space.
    pub has_disk_limit: bool,
    /// Time after its start for which a node that finds no other one applies no retention.
    pub alone_time: Duration,
    /// The last time of day that the previous process has stored, milliseconds since the epoch.
    pub last_time_ms: Option<i64>,
}

impl ObjectsConfig {
    pub(crate) fn retention(&self) -> Retention {
        Retention {
            recordings: self.keep_recordings,
            files: self.uploads.keep,
            reports: self.keep_reports,
            content: self.keep_content,
        }
    }
}

/// The last complete read of a file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Verified {
    pub measured: Measured,
    pub written_ms: i64,
    pub at: Instant,
}

/// Progress of the searches for objects that the catalog lacks.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Import {
    /// A search has been completed.
    pub is_searched: bool,
    /// A search has found such objects, and has not ended.
    pub is_behind: bool,
}

/// The objects of the cluster. [`Objects::run`] has to run beside all other calls.
pub struct Objects {
    /// This node's storage.
    pub storage: Arc<Storage>,
    pub(crate) config: ObjectsConfig,
    pub(crate) cluster: Arc<dyn ClusterHandle>,
    pub(crate) me: MemberId,
    pub(crate) registry: Arc<Registry<Catalog>>,
    pub(crate) agreement: Mutex<Agreement>,
    pub(crate) verified: Mutex<BTreeMap<String, Verified>>,
    pub(crate) reservations: Mutex<Reservations>,
    pub(crate) conversions: ConversionQueue,
    pub(crate) import: watch::Sender<Import>,
    pub(crate) needs_import: Notify,
    pub(crate) needs_copies: Notify,
    pub(crate) is_leaving: AtomicBool,
    /// Reports that are not written yet.
    pub(crate) pending_reports: AtomicUsize,
    /// Ids of the entries that have changed here, and were not sent to the other nodes yet.
    unannounced: Mutex<BTreeSet<String>>,
    nodes: Mutex<Nodes>,
    locks: Mutex<BTreeMap<String, Weak<tokio::sync::Mutex<()>>>>,
}

impl fmt::Debug for Objects {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Objects").finish_non_exhaustive()
    }
}

impl Objects {
    /// A service with an empty catalog.
    pub fn new(config: ObjectsConfig, storage: Arc<Storage>, cluster: Arc<dyn ClusterHandle>) -> Arc<Self> {
        let view = Arc::clone(&cluster.view().borrow());
        let now = clock::calendar();
        let trusted = Calendar { unix_ms: config.last_time_ms.unwrap_or(now.unix_ms), ..now };
        let registry = Registry::new(Arc::clone(&cluster), &storage);
        registry.limit_expiry(0);

        Arc::new(Self {
            registry,
            agreement: Mutex::new(Agreement::new(config.retention(), trusted, config.alone_time)),
            me: view.me.clone(),
            nodes: Mutex::new(Nodes::new(view, storage.shared().is_some(), clock::now())),
            storage,
            config,
            cluster,
            verified: Mutex::default(),
            reservations: Mutex::default(),
            conversions: ConversionQueue::default(),
            import: watch::Sender::default(),
            needs_import: Notify::new(),
            needs_copies: Notify::new(),
            is_leaving: AtomicBool::new(false),
            pending_reports: AtomicUsize::new(0),
            unannounced: Mutex::default(),
            locks: Mutex::default(),
        })
    }

    /// This node's copy of the catalog. It may lack objects before [`Self::complete`].
    pub fn catalog(&self) -> MutexGuard<'_, Replica<Catalog>> {
        self.registry.table()
    }

    /// The catalog, for erasures.
    pub fn table(&self) -> &dyn PurgedTable {
        &*self.registry
    }

    /// Waits until the catalog has the rows of this node's database.
    pub async fn loaded(&self) {
        self.registry.loaded().await;
    }

    /// Waits until this node has the whole catalog.
    ///
    /// # Errors
    /// If neither the storage nor another node provides it in time.
    pub async fn complete(&self) -> Result<(), Unavailable> {
        self.registry.complete().await
    }

    /// Waits until all changes of the catalog are stored.
    ///
    /// # Errors
    /// If the storage fails. The node keeps trying.
    pub async fn store_catalog(&self) -> Result<(), Unavailable> {
        self.registry
            .store()
            .await
            .then_some(())
            .ok_or_else(|| Unavailable::new("the storage has not accepted the change"))
    }

    /// Goes through all entries and tombstones, and lets other tasks run in between.
    pub async fn select<T>(&self, mut pick: impl FnMut(&Entry) -> Option<T>) -> Vec<T> {
        let mut picked = Vec::new();
        let mut next = Some(String::new());
        while let Some(after) = next {
            next =
                self.catalog().after(&after).inspect(|it| picked.extend(pick(it))).nth(CHUNK).map(|it| it.id.clone());
            tokio::task::yield_now().await;
        }
        picked
    }

    /// An entry or a tombstone.
    pub fn entry(&self, id: &str) -> Option<Entry> {
        self.catalog().entry(id).cloned()
    }

    pub(crate) fn name(&self) -> &str {
        self.me.node_id.as_str()
    }

    pub(crate) fn nodes(&self) -> Nodes {
        let view = Arc::clone(&self.cluster.view().borrow());
        let mut nodes = self.nodes.lock();
        nodes.update(view, clock::now());
        nodes.clone()
    }

    /// The store on this node's disk for a kind.
    pub(crate) fn disk(&self, kind: Kind) -> Option<&Store> {
        if kind == Kind::Recording { self.storage.directory() } else { self.storage.folder() }
    }

    /// The store for new objects.
    pub(crate) fn home(&self, kind: Kind) -> Result<&Store, Unavailable> {
        let store = self.storage.shared().or_else(|| self.disk(kind));
        store.ok_or_else(|| Unavailable::new("this node has neither data_dir nor storage"))
    }

    /// Held while this node's file and its claim change. Reads take no lock, so two nodes never wait for each other.
    pub(crate) async fn lock(&self, id: &str) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.locks.lock();
            locks.retain(|_, lock| lock.strong_count() > 0);
            let lock = locks.get(id).and_then(Weak::upgrade).unwrap_or_default();
            locks.insert(id.into(), Arc::downgrade(&lock));
            lock
        };
        lock.lock_owned().await
    }

    /// Changes the catalog here. Returns whether there is something to [`Self::announce`].
    pub(crate) fn apply(&self, entry: Entry) -> bool {
        let is_known = self.catalog().entry(&entry.id) == Some(&entry);
        let id = entry.id.clone();
        let has_changed = !is_known && self.registry.merge(vec![entry]);
        if has_changed {
            self.unannounced.lock().insert(id);
        }
        has_changed
    }

    /// Sends the changes of requests that have failed or were cancelled before their announcement.
    pub(crate) async fn announce_remaining(&self) {
        let ids = Vec::from_iter(self.unannounced.lock().iter().cloned());
        for some in ids.chunks(CHUNK) {
            self.announce(some).await;
        }
    }

    /// Sends entries to the other nodes and the bucket.
    pub(crate) async fn announce(&self, ids: &[impl AsRef<str> + Sync]) {
        for id in ids {
            self.unannounced.lock().remove(id.as_ref());
        }
        if !ids.is_empty() {
            let entries: Vec<Entry> = ids.iter().filter_map(|id| self.entry(id.as_ref())).collect();
            self.registry.publish_all(&entries).await;
        }
    }

    pub(crate) async fn call<R: Request>(&self, node: &MemberId, request: R) -> Result<R::Answer, CallError> {
        call_node(&*self.cluster, node, &request, NODE_CALL_TIMEOUT).await
    }
}

pub(crate) fn now_ms() -> i64 {
    clock::calendar().unix_ms
}
