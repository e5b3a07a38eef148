//! An object store: a folder of this node, or a bucket that all nodes share. Keys are paths, so callers must not build them from user
//! input, except from names that [`super::files`] has sanitized.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::AmazonS3Builder;
use object_store::buffered::BufWriter;
use object_store::limit::LimitStore;
use object_store::local::LocalFileSystem;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{
    Error, GetOptions, GetRange, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutOptions, RetryConfig,
    UpdateVersion,
};
use serde::{Deserialize, Serialize};
use std::path::Path as FilePath;
use std::sync::Arc;
use std::time::Duration;

/// Scheme of a bucket's URL in the configuration.
const SCHEME: &str = "s3://";
/// Requests to a bucket that run at the same time; further ones wait.
const REQUESTS_MAX: usize = 64;
/// Limits for repeating a failed request. Clients wait for most requests, so the limits are low.
const RETRIES_MAX: usize = 4;
/// Time from the first attempt to the last one.
const RETRY_TIME_MAX: Duration = Duration::from_secs(20);
/// Bytes of one part of an upload. S3 accepts 10,000 parts of at least 5 MiB.
const PART_BYTES: usize = 8 << 20;
/// Attempts to merge an object while other nodes write it too.
const CONFLICTS_MAX: usize = 16;
/// Parts of one object that are uploaded at the same time.
const PARTS_MAX: usize = 2;

/// Errors in the configuration of the storage.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The URL does not name a bucket.
    #[error("storage is {0:?}, which must be s3://BUCKET or s3://BUCKET/PREFIX")]
    Url(String),
    /// The folder cannot be created, or the environment variables of the bucket are invalid.
    #[error("storage {place} cannot be used")]
    Unusable {
        /// The folder or URL.
        place: String,
        /// The cause.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// An entry of a list of objects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectInfo {
    /// Key, a path.
    pub key: String,
    /// Length.
    pub bytes: u64,
    /// Time of the last write to this store, milliseconds since the epoch.
    pub written_ms: i64,
}

/// A part of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectPart {
    /// Empty at the end of the object.
    pub bytes: Bytes,
    /// Total length of the object.
    pub length: u64,
}

/// A folder or a bucket.
#[derive(Clone, Debug)]
pub struct Store(Arc<dyn ObjectStore>);

impl Store {
    /// Opens a folder of this node, and creates it if it is missing.
    ///
    /// # Errors
    /// [`StorageError::Unusable`].
    pub fn folder(folder: &FilePath) -> Result<Self, StorageError> {
        let place = || folder.display().to_string();
        std::fs::create_dir_all(folder)
            .map_err(|source| StorageError::Unusable { place: place(), source: source.into() })?;
        let store = LocalFileSystem::new_with_prefix(folder);
        let store = store.map_err(|source| StorageError::Unusable { place: place(), source: source.into() })?;
        Ok(Self(Arc::new(store.with_automatic_cleanup(true))))
    }

    /// Opens a bucket, or a prefix of it. Access keys, region and endpoint come from environment variables (`AWS_…`). The bucket is part of
    /// the URL's path, which all servers support.
    ///
    /// # Errors
    /// [`StorageError`] for an invalid URL and invalid environment variables.
    pub fn bucket(url: &str) -> Result<Self, StorageError> {
        let (bucket, prefix) = parse_url(url).ok_or_else(|| StorageError::Url(url.to_owned()))?;
        let unusable = |source| StorageError::Unusable { place: url.to_owned(), source };
        let prefix = Path::parse(prefix).map_err(|source| unusable(source.into()))?;
        let retries = RetryConfig { max_retries: RETRIES_MAX, retry_timeout: RETRY_TIME_MAX, ..RetryConfig::default() };
        // HTTP is only used if `AWS_ENDPOINT` names such a server.
        let builder = AmazonS3Builder::from_env().with_bucket_name(bucket).with_allow_http(true).with_retry(retries);
        let store = LimitStore::new(crate::s3_client::build(builder).map_err(unusable)?, REQUESTS_MAX);
        Ok(Self(Arc::new(PrefixStore::new(store, prefix))))
    }

    /// An empty store in memory, for tests.
    #[must_use]
    pub fn in_memory() -> Self {
        Self(Arc::new(InMemory::new()))
    }

    #[cfg(test)]
    pub(crate) fn of(store: impl ObjectStore) -> Self {
        Self(Arc::new(store))
    }

    /// Writes an object unless the key exists; returns whether it did. Reliable only for a store that has passed [`super::probe`].
    ///
    /// # Errors
    /// When the store fails.
    pub async fn create(&self, key: &str, bytes: Bytes) -> Result<bool, Error> {
        self.put(key, bytes, PutMode::Create).await
    }

    /// Replaces a small object by the result of `merge`, which gets the stored bytes, and returns `None` if they may stay. Tries again
    /// if another node writes at the same time. Returns whether it succeeded.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn merge(
        &self,
        key: &str,
        mut merge: impl FnMut(Option<&[u8]>) -> Option<Bytes> + Send,
    ) -> Result<bool, Error> {
        for _ in 0..CONFLICTS_MAX {
            let stored = self.read_all(key).await?;
            let Some(merged) = merge(stored.as_ref().map(|(bytes, _)| bytes.as_ref())) else { return Ok(true) };
            let is_written = match stored {
                Some((_, version)) => self.update(key, merged, version).await?,
                None => self.create(key, merged).await?,
            };
            if is_written {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Replaces an object if it still has this version; returns whether it did.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn update(&self, key: &str, bytes: Bytes, version: UpdateVersion) -> Result<bool, Error> {
        match self.put(key, bytes.clone(), PutMode::Update(version)).await {
            // Folders have no versions. This process is their only writer.
            Err(Error::NotImplemented { .. }) => self.put(key, bytes, PutMode::Overwrite).await,
            result => result,
        }
    }

    /// Writes an object, and replaces an existing one.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn replace(&self, key: &str, bytes: Bytes) -> Result<(), Error> {
        self.put(key, bytes, PutMode::Overwrite).await.map(drop)
    }

    async fn put(&self, key: &str, bytes: Bytes, mode: PutMode) -> Result<bool, Error> {
        let options = PutOptions { mode, ..PutOptions::default() };
        match self.0.put_opts(&Path::parse(key)?, bytes.into(), options).await {
            Ok(_) => Ok(true),
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// A writer for a large object. The object exists once the writer is shut down.
    ///
    /// # Errors
    /// For an invalid key.
    pub fn writer(&self, key: &str) -> Result<BufWriter, Error> {
        let writer = BufWriter::with_capacity(Arc::clone(&self.0), Path::parse(key)?, PART_BYTES);
        Ok(writer.with_max_concurrency(PARTS_MAX))
    }

    /// Reads at most `bytes_max` bytes of an object, beginning at byte `from`; `None` if the object does not exist.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn read(&self, key: &str, from: u64, bytes_max: usize) -> Result<Option<ObjectPart>, Error> {
        let range = GetRange::Bounded(from..from.saturating_add(bytes_max as u64));
        let found = match self.0.get_opts(&Path::parse(key)?, GetOptions::new().with_range(Some(range))).await {
            Ok(found) => found,
            Err(Error::NotFound { .. }) => return Ok(None),
            // Each kind of store has its own error for a range beyond the end of the object.
            Err(error) => {
                let Some(length) = self.length(key).await? else { return Ok(None) };
                return if from >= length { Ok(Some(ObjectPart { bytes: Bytes::new(), length })) } else { Err(error) };
            }
        };
        let length = found.meta.size;
        Ok(Some(ObjectPart { bytes: found.bytes().await?, length }))
    }

    /// Reads a small object completely, with its version for [`Self::update`].
    ///
    /// # Errors
    /// When the store fails.
    pub async fn read_all(&self, key: &str) -> Result<Option<(Bytes, UpdateVersion)>, Error> {
        let found = match self.0.get(&Path::parse(key)?).await {
            Err(Error::NotFound { .. }) => return Ok(None),
            found => found?,
        };
        let version = UpdateVersion { e_tag: found.meta.e_tag.clone(), version: found.meta.version.clone() };
        Ok(Some((found.bytes().await?, version)))
    }

    /// Length of an object; `None` if it does not exist.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn length(&self, key: &str) -> Result<Option<u64>, Error> {
        match self.0.head(&Path::parse(key)?).await {
            Ok(found) => Ok(Some(found.size)),
            Err(Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lists at most `count_max` objects in a folder and its subfolders.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn list(&self, folder: &str, count_max: usize) -> Result<Vec<ObjectInfo>, Error> {
        let listed = self.0.list(Some(&Path::parse(folder)?)).take(count_max).map_ok(|found: ObjectMeta| ObjectInfo {
            key: found.location.to_string(),
            bytes: found.size,
            written_ms: found.last_modified.timestamp_millis(),
        });
        listed.try_collect().await
    }

    /// Lists the names of a folder's direct subfolders.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn list_folders(&self, folder: &str) -> Result<Vec<String>, Error> {
        let listed = self.0.list_with_delimiter(Some(&Path::parse(folder)?)).await?;
        Ok(listed.common_prefixes.iter().filter_map(|path| path.filename().map(str::to_owned)).collect())
    }

    /// Deletes an object, if it exists.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn delete(&self, key: &str) -> Result<(), Error> {
        ignore_missing(self.0.delete(&Path::parse(key)?).await)
    }

    /// Deletes all objects in a folder and its subfolders.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn delete_folder(&self, folder: &str) -> Result<(), Error> {
        let listed = self.list(folder, usize::MAX).await?;
        let paths = listed.into_iter().map(|found| Path::parse(found.key).map_err(Error::from));
        let mut deleted = self.0.delete_stream(stream::iter(paths.collect::<Vec<_>>()).boxed());
        while let Some(result) = deleted.next().await {
            ignore_missing(result.map(drop))?;
        }
        Ok(())
    }
}

/// Splits a URL into bucket and prefix.
fn parse_url(url: &str) -> Option<(&str, &str)> {
    let rest = url.strip_prefix(SCHEME)?;
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    (!bucket.is_empty()).then(|| (bucket, prefix.trim_matches('/')))
}

fn ignore_missing(result: Result<(), Error>) -> Result<(), Error> {
    result.or_else(|error| if matches!(error, Error::NotFound { .. }) { Ok(()) } else { Err(error) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_has_a_bucket_and_an_optional_prefix() {
        assert_eq!(parse_url("s3://meetings"), Some(("meetings", "")));
        assert_eq!(parse_url("s3://meetings/a/b/"), Some(("meetings", "a/b")));
        assert_eq!((parse_url("s3://"), parse_url("/var/lib")), (None, None));
        let refused = Store::bucket("gs://meetings").unwrap_err().to_string();
        assert_eq!(refused, "storage is \"gs://meetings\", which must be s3://BUCKET or s3://BUCKET/PREFIX");
    }

    #[tokio::test]
    async fn folder_and_bucket_behave_alike() {
        let folder = std::env::temp_dir().join(format!("starling-store-{}", std::process::id()));
        for store in [Store::folder(&folder).unwrap(), Store::of(object_store::memory::InMemory::new())] {
            assert!(store.create("a/b/Übung 1.txt", "first".into()).await.unwrap());
            assert!(!store.create("a/b/Übung 1.txt", "second".into()).await.unwrap());
            let part = |from| store.read("a/b/Übung 1.txt", from, 3);
            let expected = |bytes: &'static str| Some(ObjectPart { bytes: bytes.into(), length: 5 });
            assert_eq!((part(0).await.unwrap(), part(3).await.unwrap()), (expected("fir"), expected("st")));
            assert_eq!(part(5).await.unwrap(), expected(""), "end of the object");
            assert_eq!(store.read("a/c", 0, 3).await.unwrap(), None);
            let listed = store.list("a", 9).await.unwrap();
            assert_eq!(
                listed.iter().map(|found| (found.key.as_str(), found.bytes)).collect::<Vec<_>>(),
                [("a/b/Übung 1.txt", 5)]
            );
            assert_eq!(store.list_folders("a").await.unwrap(), ["b"]);
            store.delete_folder("a").await.unwrap();
            assert!(store.list("a", 9).await.unwrap().is_empty());
            store.delete("a/b/gone").await.unwrap();
        }
        std::fs::remove_dir_all(folder).unwrap();
    }
}
