//! An object store: a folder of this node, or a bucket that all nodes share. Keys are paths, so callers must not build them from user
//! input, except from names that they have sanitized.

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use object_store::aws::AmazonS3Builder;
use object_store::limit::LimitStore;
use object_store::local::LocalFileSystem;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{Error, GetOptions, GetRange, ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig, UpdateVersion};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path as FilePath;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, SystemTime};
use tokio::sync::watch;

/// Scheme of a bucket's URL in the configuration.
const SCHEME: &str = "s3://";
/// Requests to a bucket that run at the same time; further ones wait.
const REQUESTS_MAX: usize = 64;
/// Limits for repeating a failed request. Clients wait for most requests, so the limits are low.
const RETRIES_MAX: usize = 4;
/// Time from the first attempt to the last one.
const RETRY_TIME_MAX: Duration = Duration::from_secs(20);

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
pub struct Store {
    pub(crate) objects: Arc<dyn ObjectStore>,
    /// `None` for a bucket.
    pub(crate) folder: Option<Arc<FilePath>>,
    /// Set once the bucket has refused or ignored the condition of a put.
    pub(crate) uses_plain_puts: Arc<AtomicBool>,
    /// Each running upload in parts has a receiver.
    pub(crate) is_stopping: watch::Sender<bool>,
}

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
        Ok(Self { folder: Some(folder.into()), ..Self::of(store.with_automatic_cleanup(true).with_fsync(true)) })
    }

    /// Opens a bucket, or a prefix of it. Access keys, region and endpoint come from environment variables (`AWS_…`). The bucket is part of
    /// the URL's path, which all servers support.
    ///
    /// # Errors
    /// [`StorageError`] for an invalid URL and invalid environment variables.
    pub fn bucket(url: &str) -> Result<Self, StorageError> {
        Self::bucket_with(url, &BTreeMap::new())
    }

    /// Like [`Self::bucket`], with variables that override those of this process.
    ///
    /// # Errors
    /// The same errors as [`Self::bucket`].
    pub fn bucket_with(url: &str, variables: &BTreeMap<String, String>) -> Result<Self, StorageError> {
        let (bucket, prefix) = parse_url(url).ok_or_else(|| StorageError::Url(url.to_owned()))?;
        let unusable = |source| StorageError::Unusable { place: url.to_owned(), source };
        let prefix = Path::parse(prefix).map_err(|source| unusable(source.into()))?;
        let retries = RetryConfig { max_retries: RETRIES_MAX, retry_timeout: RETRY_TIME_MAX, ..RetryConfig::default() };

        let mut builder = AmazonS3Builder::from_env();
        for (name, value) in variables.iter().filter(|(name, _)| name.starts_with("AWS_")) {
            if let Ok(key) = name.to_ascii_lowercase().parse() {
                builder = builder.with_config(key, value);
            }
        }

        // Google Cloud Storage has no request that deletes several objects.
        // HTTP is only used if `AWS_ENDPOINT` names such a server.
        let builder =
            builder.with_disable_bulk_delete(true).with_bucket_name(bucket).with_allow_http(true).with_retry(retries);
        let store = LimitStore::new(crate::s3_client::build(builder).map_err(unusable)?, REQUESTS_MAX);

        Ok(Self::of(PrefixStore::new(store, prefix)))
    }

    /// An empty store in memory, for tests.
    #[must_use]
    pub fn in_memory() -> Self {
        Self::of(InMemory::new())
    }

    /// Any other store, such as a simulated disk.
    pub fn of(store: impl ObjectStore) -> Self {
        let is_stopping = watch::Sender::new(false);
        Self { objects: Arc::new(store), folder: None, uses_plain_puts: Arc::default(), is_stopping }
    }

    /// Writes an object, and replaces an existing one.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn replace(&self, key: &str, bytes: Bytes) -> Result<(), Error> {
        self.objects.put(&Path::parse(key)?, bytes.into()).await.map(drop)
    }

    /// Like [`Self::replace`], for an object with secrets: other users of this machine cannot enter a folder that it creates.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn replace_private(&self, key: &str, bytes: Bytes) -> Result<(), Error> {
        if let Some(folder) = &self.folder {
            let parent = folder.join(key.rsplit_once('/').map_or("", |(parent, _)| parent));
            let created = tokio::fs::DirBuilder::new().recursive(true).mode(0o700).create(parent).await;
            created.map_err(|source| Error::Generic { store: "disk", source: source.into() })?;
        }
        self.replace(key, bytes).await
    }

    /// Sets the time of an object's last write, from which its retention runs. Only folders can do that.
    pub async fn backdate(&self, key: &str, written_ms: u64) -> std::io::Result<()> {
        let Some(path) = self.folder.as_ref().map(|folder| folder.join(key)) else { return Ok(()) };
        let time = SystemTime::UNIX_EPOCH + Duration::from_millis(written_ms);
        tokio::task::spawn_blocking(move || std::fs::File::open(path)?.set_modified(time)).await?
    }

    /// Reads at most `bytes_max` bytes of an object, beginning at byte `from`; `None` if the object does not exist.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn read(&self, key: &str, from: u64, bytes_max: usize) -> Result<Option<ObjectPart>, Error> {
        let range = GetRange::Bounded(from..from.saturating_add(bytes_max as u64));
        let found = match self.objects.get_opts(&Path::parse(key)?, GetOptions::new().with_range(Some(range))).await {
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

    /// Reads a small object completely, with its version.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn read_all(&self, key: &str) -> Result<Option<(Bytes, UpdateVersion)>, Error> {
        let found = match self.objects.get(&Path::parse(key)?).await {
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
        Ok(self.info(key).await?.map(|found| found.bytes))
    }

    /// Bytes that a folder's disk has left for this process; `u64::MAX` if there is no known limit.
    pub fn free_bytes(&self) -> u64 {
        let reported = self.folder.as_deref().and_then(|folder| rustix::fs::statvfs(folder).ok());
        reported.map_or(u64::MAX, |reported| reported.f_bavail.saturating_mul(reported.f_frsize))
    }

    /// Length and time of an object; `None` if it does not exist.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn info(&self, key: &str) -> Result<Option<ObjectInfo>, Error> {
        match self.objects.head(&Path::parse(key)?).await {
            Ok(found) => Ok(Some(info(found))),
            Err(Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lists all objects in a small folder and its subfolders.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn list(&self, folder: &str) -> Result<Vec<ObjectInfo>, Error> {
        self.scan(folder).try_collect().await
    }

    /// The objects in a folder of any size and in its subfolders, in no particular order.
    pub fn scan(&self, folder: &str) -> BoxStream<'static, Result<ObjectInfo, Error>> {
        let found = match Path::parse(folder) {
            Ok(folder) => self.objects.list(Some(&folder)),
            Err(error) => stream::iter([Err(error.into())]).boxed(),
        };
        found.map_ok(info).boxed()
    }

    /// Lists the names of a folder's direct subfolders.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn list_folders(&self, folder: &str) -> Result<Vec<String>, Error> {
        let listed = self.objects.list_with_delimiter(Some(&Path::parse(folder)?)).await?;
        Ok(listed.common_prefixes.iter().filter_map(|path| path.filename().map(str::to_owned)).collect())
    }

    /// Deletes an object, if it exists.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn delete(&self, key: &str) -> Result<(), Error> {
        ignore_missing(self.objects.delete(&Path::parse(key)?).await)
    }

    /// Deletes all objects in a folder and its subfolders.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn delete_folder(&self, folder: &str) -> Result<(), Error> {
        let Some(root) = &self.folder else { return self.delete_all(self.list(folder).await?).await };
        // A listing leaves out empty folders and unfinished uploads.
        let path = root.join(Path::parse(folder)?.as_ref());
        match tokio::fs::remove_dir_all(&path).await {
            // The folder of a room's chat files goes with the last one.
            Ok(()) if folder.matches('/').count() > 1 => drop(tokio::fs::remove_dir(path.with_file_name("")).await),
            Err(source) if source.kind() != std::io::ErrorKind::NotFound => {
                return Err(Error::Generic { store: "disk", source: source.into() });
            }
            _ => {}
        }

        Ok(())
    }

    /// Deletes objects, several at the same time.
    ///
    /// # Errors
    /// When the store fails.
    pub async fn delete_all(&self, objects: Vec<ObjectInfo>) -> Result<(), Error> {
        let paths = objects.into_iter().map(|found| Path::parse(found.key).map_err(Error::from));
        let mut deleted = self.objects.delete_stream(stream::iter(paths.collect::<Vec<_>>()).boxed());
        while let Some(result) = deleted.next().await {
            ignore_missing(result.map(drop))?;
        }
        Ok(())
    }
}

fn info(found: ObjectMeta) -> ObjectInfo {
    ObjectInfo {
        key: found.location.to_string(),
        bytes: found.size,
        written_ms: found.last_modified.timestamp_millis(),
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

            let listed = store.list("a").await.unwrap();
            assert_eq!(
                listed.iter().map(|found| (found.key.as_str(), found.bytes)).collect::<Vec<_>>(),
                [("a/b/Übung 1.txt", 5)]
            );
            assert_eq!(store.list_folders("a").await.unwrap(), ["b"]);

            store.delete_folder("a").await.unwrap();
            assert!(store.list("a").await.unwrap().is_empty());
            store.delete("a/b/gone").await.unwrap();
        }

        std::fs::remove_dir_all(folder).unwrap();
    }
}
