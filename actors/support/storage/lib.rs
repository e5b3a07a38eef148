//! The places where a node stores data: its database, its folders, and the bucket that all nodes may share.
//!
//! - `store`: one object store, either a folder of this node or a bucket
//! - `s3_client`: the client of a bucket, also on a machine without root certificates
//! - `conditional`, `upload`: writes that depend on what is stored, and writes in parts
//! - `destination`: uploads to the buckets of applications, through the guarded HTTP client of `destination_client`
//! - `headers`: users' text in the headers of files
//! - `database`, `directory`: the file with this node's tables
//! - `ownership`: decides whose data these are; `owned_bucket` applies that to every operation of a bucket
//! - `probe`: tests whether a shared store creates objects atomically
//! - `preparation`: runs that test at a node's start, and cleans up after a crash

mod conditional;
mod database;
mod destination;
mod destination_client;
mod directory;
mod failures;
mod headers;
mod owned_bucket;
mod ownership;
mod preparation;
mod probe;
mod s3_client;
mod store;
mod upload;

pub use database::{Database, RowChange};
pub use destination::{Content, Destination};
pub use destination_client::{GuardedClient, UploadError, check_host, check_url};
pub use directory::Directory;
pub use failures::{failure, log_failure};
pub use headers::disposition;
pub use object_store::Error as ObjectError;
pub use owned_bucket::BucketError;
pub use ownership::{Claimant, ForeignData, KEY_MARK};
pub use store::{ObjectInfo, ObjectPart, StorageError, Store};
pub use upload::Upload;

use owned_bucket::OwnedBucket;
use std::path::PathBuf;
use std::sync::OnceLock;

/// The folder of chat files and reports in a data directory.
const FOLDER: &str = "storage";

/// Settings of a node's storage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StorageConfig {
    /// The bucket that all nodes share: `s3://BUCKET/PREFIX`.
    pub bucket: Option<String>,
    /// The directory that only this node uses, for its database.
    pub data_dir: Option<PathBuf>,
    /// The directory for objects: `data_dir`, or the one that nodes in development mode share.
    pub directory: Option<PathBuf>,
    /// This node's claim to the bucket.
    pub claimant: Claimant,
}

/// A node's storage.
#[derive(Debug, Default)]
pub struct Storage {
    bucket: Option<Store>,
    /// The same bucket, for its checks.
    owned_bucket: Option<OwnedBucket>,
    directory: Option<Store>,
    folder: Option<Store>,
    database: Option<Database>,
    /// Result of [`probe`] on the bucket; unset until the probe has run.
    has_atomic_create: OnceLock<bool>,
}

impl Storage {
    /// # Errors
    /// [`StorageError`] for an invalid URL and an unusable folder.
    pub fn open(config: StorageConfig) -> Result<Self, StorageError> {
        let StorageConfig { bucket, data_dir, directory, claimant } = config;
        // A node moves only its own objects into a bucket.
        let directory = if bucket.is_some() { data_dir.clone() } else { directory };
        let folder = directory.as_ref().map(|it| it.join(FOLDER)).filter(|it| bucket.is_none() || it.exists());
        let owned_bucket = bucket.as_deref().map(Store::bucket).transpose()?.map(|it| OwnedBucket::new(it, claimant));

        Ok(Self {
            bucket: owned_bucket.clone().map(Store::of),
            owned_bucket,
            directory: directory.as_deref().map(Store::folder).transpose()?,
            folder: folder.as_deref().map(Store::folder).transpose()?,
            database: data_dir.as_deref().map(Database::new),
            has_atomic_create: OnceLock::new(),
        })
    }

    /// The storage of a simulated node.
    #[must_use]
    pub fn simulated(disk: Store, database: Database, bucket: Option<Store>) -> Self {
        Self { bucket, directory: Some(disk.clone()), folder: Some(disk), database: Some(database), ..Self::default() }
    }

    /// The store that all nodes share, if there is one.
    pub fn shared(&self) -> Option<&Store> {
        self.bucket.as_ref()
    }

    /// This node's directory, which has the folder of recordings.
    pub fn directory(&self) -> Option<&Store> {
        self.directory.as_ref()
    }

    /// This node's folder of chat files and reports. With a bucket, it is left from the time before.
    pub fn folder(&self) -> Option<&Store> {
        self.folder.as_ref()
    }

    /// The bucket, and then the folder.
    pub fn stores(&self) -> impl Iterator<Item = &Store> {
        self.bucket.iter().chain(&self.folder)
    }

    /// `None` without a data directory.
    pub fn database(&self) -> Option<&Database> {
        self.database.as_ref()
    }

    /// The shared store, if the probe has shown that it creates objects atomically.
    pub fn with_atomic_create(&self) -> Option<&Store> {
        if self.has_atomic_create.get() == Some(&true) { self.shared() } else { None }
    }

    /// Checks that the bucket works, and is still this cluster's.
    ///
    /// # Errors
    /// [`BucketError`].
    pub async fn check_bucket(&self) -> Result<(), BucketError> {
        let Some(bucket) = &self.owned_bucket else { return Ok(()) };
        bucket.check().await
    }

    /// Aborts running uploads before the node stops.
    pub async fn abort_uploads(&self) {
        for store in self.stores().chain(&self.directory) {
            store.abort_uploads().await;
        }
    }
}
