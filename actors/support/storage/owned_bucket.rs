//! A bucket that refuses all operations unless it belongs to this node's cluster.

use crate::failures::log_failure;
use crate::ownership::{Claimant, ForeignData};
use crate::store::Store;
use futures_util::stream::{self, BoxStream, StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use serde::Deserialize;
use serde_json::json;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::RwLock;

/// The object with the marks of the cluster.
const MARKER: &str = "cluster.json";

#[derive(Debug, Default, Deserialize)]
struct Marker {
    owners: Vec<String>,
}

/// Reasons why a node cannot use its bucket.
#[derive(Debug, thiserror::Error)]
pub enum BucketError {
    /// The service does not answer, or refuses the credentials.
    #[error("it cannot be read: {0}")]
    Unreadable(Error),
    /// The bucket does not exist, is full, or is read-only for these credentials.
    #[error("it does not exist, or cannot be written: {0}")]
    Unwritable(Error),
    /// The marker has no valid content.
    #[error("its object {MARKER} is damaged; delete it if the bucket is this cluster's")]
    Damaged,
    /// The marker is another cluster's.
    #[error(transparent)]
    Foreign(#[from] ForeignData),
}

fn changed_owners(stored: Option<&[u8]>, claimant: &Claimant) -> Result<Option<Vec<String>>, BucketError> {
    let marker: Marker = match stored {
        Some(bytes) => serde_json::from_slice(bytes).map_err(|_| BucketError::Damaged)?,
        None => Marker::default(),
    };
    let owners = claimant.claim(&marker.owners)?;
    Ok((owners != marker.owners).then_some(owners))
}

impl Store {
    /// Reads whose bucket this is. Returns the marks to store, if they have changed.
    ///
    /// # Errors
    /// [`BucketError`].
    pub async fn check_owner(&self, claimant: &Claimant) -> Result<Option<Vec<String>>, BucketError> {
        let stored = self.read_all(MARKER).await.map_err(BucketError::Unreadable)?;
        changed_owners(stored.as_ref().map(|(bytes, _)| bytes.as_ref()), claimant)
    }

    /// Writes an object below `probe` and deletes it.
    ///
    /// # Errors
    /// [`BucketError::Unwritable`].
    pub async fn check_writes(&self) -> Result<(), BucketError> {
        const KEY: &str = "probe/write";
        self.replace(KEY, "test".into()).await.map_err(BucketError::Unwritable)?;
        self.delete(KEY).await.map_err(BucketError::Unwritable)
    }
}

/// Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct OwnedBucket(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    bucket: Store,
    claimant: Claimant,
    /// The last marker that was read allows this node's operations.
    is_own: AtomicBool,
    has_failed_write: AtomicBool,
    /// All first operations of a node claim the bucket at once. Some services fail a read that overlaps a write of the same object.
    marker: RwLock<()>,
}

impl OwnedBucket {
    pub(crate) fn new(bucket: Store, claimant: Claimant) -> Self {
        let marker = RwLock::default();
        Self(Arc::new(Shared { bucket, claimant, is_own: false.into(), has_failed_write: false.into(), marker }))
    }

    /// Reads the marker again, and tries a write if one has failed.
    pub(crate) async fn check(&self) -> Result<(), BucketError> {
        self.claim().await?;
        if self.0.has_failed_write.load(Ordering::Relaxed) {
            self.0.bucket.check_writes().await?;
            self.0.has_failed_write.store(false, Ordering::Relaxed);
        }
        Ok(())
    }

    async fn claim(&self) -> Result<(), BucketError> {
        let reading = self.0.marker.read().await;
        let checked = self.0.bucket.check_owner(&self.0.claimant).await;
        drop(reading);

        let result = match checked {
            Ok(Some(_)) => self.write_marker().await,
            checked => checked.map(drop),
        };
        match result {
            Ok(()) | Err(BucketError::Unwritable(_)) => self.0.is_own.store(true, Ordering::Relaxed),
            Err(BucketError::Damaged | BucketError::Foreign(_)) => self.0.is_own.store(false, Ordering::Relaxed),
            Err(BucketError::Unreadable(_)) => {}
        }
        result
    }

    /// The write has a condition, because another cluster may be marking the bucket at the same time.
    async fn write_marker(&self) -> Result<(), BucketError> {
        let _writing = self.0.marker.write().await;
        let mut refusal = None;
        let merge = |stored: Option<&[u8]>| {
            let owners = changed_owners(stored, &self.0.claimant).map_err(|error| refusal = Some(error)).ok()??;
            Some(json!({ "owners": owners }).to_string().into())
        };

        // After too many conflicts, the next check tries again.
        self.0.bucket.merge(MARKER, merge).await.map_err(BucketError::Unwritable)?;
        refusal.map_or(Ok(()), Err)
    }

    async fn objects(&self) -> Result<&dyn ObjectStore> {
        if !self.0.is_own.load(Ordering::Relaxed) {
            match self.claim().await {
                Ok(()) => {}
                // Reads may still work, and the next check writes the marker.
                Err(BucketError::Unwritable(error)) => log_failure("write", MARKER, &error),
                Err(error) => return Err(Error::Generic { store: "bucket", source: error.into() }),
            }
        }
        Ok(&*self.0.bucket.objects)
    }

    /// An unmet condition is an answer, not a failure.
    fn note_write<T>(&self, result: Result<T>) -> Result<T> {
        if !matches!(result, Ok(_) | Err(Error::AlreadyExists { .. } | Error::Precondition { .. })) {
            self.0.has_failed_write.store(true, Ordering::Relaxed);
        }
        result
    }
}

impl fmt::Display for OwnedBucket {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.bucket.objects.fmt(formatter)
    }
}

#[async_trait::async_trait]
impl ObjectStore for OwnedBucket {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.note_write(self.objects().await?.put_opts(path, payload, options).await)
    }

    async fn put_multipart_opts(&self, path: &Path, options: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        self.note_write(self.objects().await?.put_multipart_opts(path, options).await)
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        self.objects().await?.get_opts(path, options).await
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let this = self.clone();
        stream::once(async move { Ok::<_, Error>(this.objects().await?.delete_stream(paths)) }).try_flatten().boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let this = self.clone();
        let prefix = prefix.cloned();
        stream::once(async move { Ok::<_, Error>(this.objects().await?.list(prefix.as_ref())) }).try_flatten().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.objects().await?.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.note_write(self.objects().await?.copy_opts(from, to, options).await)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object_store::local::LocalFileSystem;
    use object_store::memory::InMemory;
    use object_store::prefix::PrefixStore;
    use object_store::throttle::{ThrottleConfig, ThrottledStore};
    use std::time::Duration;

    fn node(bucket: &Store, mark: &str, adopted: &[&str]) -> (OwnedBucket, Store) {
        let adopted = adopted.iter().map(ToString::to_string).collect();
        let owned =
            OwnedBucket::new(bucket.clone(), Claimant { marks: vec![mark.into()], adopted, ..Claimant::default() });
        (owned.clone(), Store::of(owned))
    }

    #[tokio::test]
    async fn other_cluster_neither_reads_nor_changes_the_bucket() {
        let bucket = Store::in_memory();
        let (_, live) = node(&bucket, "key-live", &[]);
        live.replace("reports/a", "text".into()).await.unwrap();

        let (_, staging) = node(&bucket, "key-staging", &[]);
        assert!(staging.delete("reports/a").await.unwrap_err().to_string().contains("--adopt live"));
        assert!(staging.delete_all(live.list("reports").await.unwrap()).await.is_err());
        assert!(staging.replace("reports/a", "other".into()).await.is_err());
        assert!(staging.list("reports").await.is_err());
        assert_eq!(live.read_all("reports/a").await.unwrap().unwrap().0, "text");
    }

    #[tokio::test(start_paused = true)]
    async fn only_one_of_two_clusters_that_start_at_once_gets_an_unmarked_bucket() {
        let slow = ThrottleConfig { wait_put_per_call: Duration::from_secs(1), ..ThrottleConfig::default() };
        let bucket = Store::of(ThrottledStore::new(InMemory::new(), slow));
        let [live, staging] = ["key-live", "key-staging"].map(|mark| node(&bucket, mark, &[]).0);

        let results = tokio::join!(live.check(), staging.check());
        assert!(matches!(results, (Ok(()), Err(BucketError::Foreign(_))) | (Err(BucketError::Foreign(_)), Ok(()))));
    }

    #[tokio::test]
    async fn simultaneous_checks_all_report_an_unwritable_bucket() {
        // Not even root can create a folder in /proc.
        let bucket = Store::of(PrefixStore::new(LocalFileSystem::new(), "proc/bucket"));
        let (owned, _) = node(&bucket, "key-live", &[]);

        let results = tokio::join!(owned.check(), owned.check());
        assert!(matches!(results, (Err(BucketError::Unwritable(_)), Err(BucketError::Unwritable(_)))), "{results:?}");
    }

    #[tokio::test]
    async fn cluster_stops_using_a_bucket_that_another_one_has_adopted() {
        let bucket = Store::in_memory();
        let (before, store) = node(&bucket, "key-live", &[]);
        before.check().await.unwrap();

        node(&bucket, "key-next", &["live"]).0.check().await.unwrap();
        assert!(matches!(before.check().await, Err(BucketError::Foreign(_))));
        assert!(store.replace("reports/a", "text".into()).await.is_err());
    }
}
