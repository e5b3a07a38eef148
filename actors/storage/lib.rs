//! Object storage: chat files, reports of rooms, and recordings if all nodes share a store.
//!
//! - `store`: one object store, either a folder of this node or a bucket that all nodes share
//! - `s3_client`: the client of a bucket, also on a machine without root certificates
//! - `conditional`, `upload`: writes that depend on what is stored, and writes in parts
//! - `destination`: uploads to the buckets of applications, through the guarded HTTP client of `destination_client`
//! - `objects`: objects of all nodes. Without a shared store, each object is on two nodes
//! - `maintenance`: background task for `replicas` with their `replication_progress` and `backlog`, and for `retention` with its queue `expiry`
//! - `evacuation`: copies the objects of a node that leaves
//! - `folder_migration`: moves the objects of a node's folder into a bucket that was added later
//! - `database`: the file with this node's tables
//! - `probe`: tests whether a shared store creates objects atomically
//! - `files`, `reports`: the objects' contents
//! - `report_index`: the reports that ended last; `index_writers` knows whether all nodes keep it

mod backlog;
mod conditional;
mod database;
mod destination;
mod destination_client;
mod evacuation;
mod expiry;
mod failures;
mod files;
mod folder_migration;
mod index_writers;
mod maintenance;
mod objects;
mod probe;
mod replicas;
mod replication_progress;

mod report_index;
mod reports;
mod retention;
mod s3_client;
mod store;
mod upload;
mod wire;

pub use database::{Database, RowChange};
pub use destination::{Content, Destination};
pub use destination_client::{UploadError, check_host};
pub use evacuation::{FolderEvacuation, Unsecured, stays};
pub use failures::{failure, log_failure};
pub use files::{ChatFile, FileBody, FileError, NewFile, UploadLimits};
pub use maintenance::RunningRooms;
pub use object_store::Error as ObjectError;
pub use objects::NODE_CALL_TIMEOUT;
pub use starling_actor_types::report::{Attendance, Report, TrackUse, merge_attendances};
pub use store::{ObjectInfo, ObjectPart, StorageError, Store};
pub use upload::Upload;
pub use wire::{StorageAnswer, StorageCall};

use backlog::Backlog;
use expiry::Retention;
use index_writers::IndexWriters;
use starling_cluster::member::MemberId;
use starling_cluster::messaging::ClusterHandle;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

/// The folder of objects in a data directory.
pub const FOLDER: &str = "storage";

/// Settings of a node's storage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StorageConfig {
    /// Place of stored objects.
    pub location: StorageLocation,
    /// The directory that only this node uses, for its database.
    pub data_dir: Option<PathBuf>,
    /// Limits for files that participants upload to the chat.
    pub uploads: UploadLimits,
    /// Retention of room reports; zero = forever.
    pub keep_reports: Duration,
}

/// The place where a node stores objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum StorageLocation {
    /// The node has no storage, but can read objects of other nodes.
    #[default]
    None,
    /// A folder of the node.
    Folder(PathBuf),
    /// A bucket that all nodes share: `s3://BUCKET/PREFIX`.
    Bucket(String),
}

/// A node's storage.
#[derive(Debug)]
pub struct Storage {
    uploads: UploadLimits,
    file_retention: Retention,
    report_retention: Retention,
    index: ReportIndex,
    /// Objects that were written into this node's folder since the last round of the maintenance.
    unreplicated: Mutex<Backlog>,
    /// Progress of the replication; locked during a round.
    replicas: tokio::sync::Mutex<replication_progress::Replicas>,
    /// Number of objects that this process has written into its folder.
    writes: AtomicU64,
    /// See [`Storage::set_leaving`].
    is_leaving: AtomicBool,
    /// Messaging with other nodes.
    cluster: Arc<dyn ClusterHandle>,
    /// Id of this process of the node.
    me: MemberId,
    /// Time before this process's first write, milliseconds since the epoch.
    opened_ms: i64,
    store: Option<Store>,
    is_shared: bool,
    /// The folder that the node used before it got a bucket.
    former_folder: Option<Store>,
    database: Option<Database>,
    /// Result of [`probe`] on the shared store; unset until the probe has run.
    has_atomic_create: OnceLock<bool>,
    /// Held while a report is read, merged and written: folders have no conditional writes.
    report_lock: tokio::sync::Mutex<()>,
    /// Reports that are not written yet.
    pending_reports: AtomicUsize,
    /// Ends [`Storage::maintain`].
    is_closing: AtomicBool,
}

/// This process's knowledge of the index of reports.
#[derive(Debug, Default)]
struct ReportIndex {
    /// Start of the last complete scan, milliseconds since the epoch; 0 before the first one.
    scanned_ms: AtomicI64,
    /// Held during a scan.
    scanning: tokio::sync::Mutex<()>,
    /// Reports that ended before this time need no entry.
    floor_ms: AtomicI64,
    writers: Mutex<IndexWriters>,
}

impl Storage {
    /// # Errors
    /// [`StorageError`] for an invalid URL and an unusable folder.
    pub fn open(config: StorageConfig, cluster: Arc<dyn ClusterHandle>) -> Result<Self, StorageError> {
        let StorageConfig { location, data_dir, uploads, keep_reports } = config;
        let (store, is_shared) = match location {
            StorageLocation::None => (None, false),
            StorageLocation::Folder(folder) => (Some(Store::folder(&folder)?), false),
            StorageLocation::Bucket(url) => (Some(Store::bucket(&url)?), true),
        };
        let former_folder = data_dir.as_ref().map(|it| it.join(FOLDER)).filter(|it| is_shared && it.exists());
        let me = cluster.view().borrow().me.clone();
        let (has_atomic_create, report_lock, pending_reports, is_closing) = Default::default();
        Ok(Self {
            file_retention: Retention::new(files::UPLOADS, uploads.keep),
            report_retention: Retention::new(reports::REPORTS, keep_reports),
            uploads,
            index: ReportIndex::default(),
            unreplicated: Mutex::default(),
            replicas: tokio::sync::Mutex::default(),
            writes: AtomicU64::new(0),
            is_leaving: AtomicBool::new(false),
            cluster,
            me,
            opened_ms: starling_runtime::clock::calendar().unix_ms,
            store,
            is_shared,
            former_folder: former_folder.as_deref().map(Store::folder).transpose()?,
            database: data_dir.as_deref().map(Database::new),
            has_atomic_create,
            report_lock,
            pending_reports,
            is_closing,
        })
    }

    /// The store that all nodes share, if there is one.
    pub fn shared(&self) -> Option<&Store> {
        self.store.as_ref().filter(|_| self.is_shared)
    }

    /// The store in use, and then the folder that the node used before it got a bucket.
    pub fn stores(&self) -> impl Iterator<Item = &Store> {
        self.store.iter().chain(&self.former_folder)
    }

    /// `None` without a data directory.
    pub fn database(&self) -> Option<&Database> {
        self.database.as_ref()
    }

    /// The shared store, if the probe has shown that it creates objects atomically.
    pub fn with_atomic_create(&self) -> Option<&Store> {
        self.shared().filter(|_| self.has_atomic_create.get() == Some(&true))
    }

    /// Ends the maintenance after its current round. Objects can still be read and written.
    pub fn close(&self) {
        self.is_closing.store(true, Ordering::Release);
    }

    /// Aborts running uploads before the node stops.
    pub async fn abort_uploads(&self) {
        if let Some(store) = self.store.as_ref() {
            store.abort_uploads().await;
        }
    }

    /// Whether all reports are written, so that the node can stop.
    pub fn is_idle(&self) -> bool {
        self.pending_reports.load(Ordering::Acquire) == 0
    }
}

/// Locks state that stays valid if a holder panics.
fn locked<T>(state: &Mutex<T>) -> MutexGuard<'_, T> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
