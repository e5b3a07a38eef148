//! Test whether a store creates objects atomically (a conditional put). Some stores accept the condition, but check it before they write:
//! then several writers succeed if they come at the same time, which only a test with parallel writers shows.

use crate::conditional::is_not_implemented;
use crate::store::Store;
use bytes::Bytes;
use futures_util::future::join_all;
use object_store::Error;

/// Parallel writers of one object.
const WRITERS: usize = 16;
/// Rounds. The store must pass each of them.
const ROUNDS: usize = 3;

/// Results of a failed probe.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProbeError {
    /// The store reported success to none or several of the writers.
    #[error("the store reported success to {winners} of {WRITERS} parallel writers that created the same object")]
    Winners { winners: usize },
    /// The store has another writer's object.
    #[error("the object's content is not that of the writer to which the store reported success")]
    Content,
    /// The store refuses the condition.
    #[error("the store does not implement conditional puts")]
    NotImplemented,
    /// The store has failed, so the probe has no result.
    #[error(transparent)]
    Store(#[from] Error),
}

/// Creates the same object from parallel writers. The folder must be used by this probe only.
///
/// # Errors
/// [`ProbeError`]: objects of this store cannot serve as locks.
pub(crate) async fn test_atomic_create(store: &Store, folder: &str) -> Result<(), ProbeError> {
    // Objects that an interrupted probe has left would let all writers lose.
    store.delete_folder(folder).await?;
    let mut result = Ok(());
    for number in 0..ROUNDS {
        result = create_at_once(store, &format!("{folder}/{number}")).await;
        if result.is_err() {
            break;
        }
    }

    if let Err(error) = store.delete_folder(folder).await {
        tracing::debug!(%error, folder, "objects of the storage probe not deleted");
    }
    result
}

async fn create_at_once(store: &Store, key: &str) -> Result<(), ProbeError> {
    let content = |writer: usize| Bytes::from(format!("writer {writer}"));
    let results = join_all((0..WRITERS).map(|writer| store.create(key, content(writer)))).await;
    let mut winners = Vec::new();
    for (writer, created) in results.into_iter().enumerate() {
        if created.as_ref().is_err_and(is_not_implemented) {
            return Err(ProbeError::NotImplemented);
        }
        if created? {
            winners.push(writer);
        }
    }

    let [winner] = winners[..] else { return Err(ProbeError::Winners { winners: winners.len() }) };
    let found = store.read_all(key).await?;
    if found.is_some_and(|(found, _)| found == content(winner)) { Ok(()) } else { Err(ProbeError::Content) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::stream::BoxStream;
    use object_store::memory::InMemory;
    use object_store::path::Path;
    use object_store::{
        CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt,
        PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
    };
    use std::fmt;

    /// Checks whether the object exists and then writes it, which is wrong for parallel writers.
    #[derive(Debug, Default)]
    struct NonAtomicStore(InMemory);

    impl fmt::Display for NonAtomicStore {
        fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
            formatter.write_str("non-atomic store")
        }
    }

    #[async_trait::async_trait]
    impl ObjectStore for NonAtomicStore {
        async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
            if options.mode == PutMode::Create && self.0.head(path).await.is_ok() {
                return self.0.put_opts(path, payload, options).await;
            }
            tokio::task::yield_now().await;
            self.0.put_opts(path, payload, PutOptions::default()).await
        }

        async fn put_multipart_opts(
            &self,
            path: &Path,
            options: PutMultipartOptions,
        ) -> Result<Box<dyn MultipartUpload>> {
            self.0.put_multipart_opts(path, options).await
        }

        async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
            self.0.get_opts(path, options).await
        }

        fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
            self.0.delete_stream(paths)
        }

        fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
            self.0.list(prefix)
        }

        async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
            self.0.list_with_delimiter(prefix).await
        }

        async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
            self.0.copy_opts(from, to, options).await
        }
    }

    #[tokio::test]
    async fn store_that_checks_before_it_writes_fails_the_probe() {
        let store = Store::of(NonAtomicStore::default());
        assert!(store.create("a", "one".into()).await.unwrap());
        assert!(!store.create("a", "another".into()).await.unwrap(), "writers in sequence see no error");
        let refused = test_atomic_create(&store, "probe").await.unwrap_err().to_string();
        assert_eq!(refused, "the store reported success to 16 of 16 parallel writers that created the same object");
        assert!(store.list("probe").await.unwrap().is_empty(), "the probe deletes its objects");
    }

    #[tokio::test]
    async fn store_that_creates_atomically_passes_the_probe() {
        let store = Store::in_memory();
        store.replace("probe/0", "of a node that crashed".into()).await.unwrap();
        test_atomic_create(&store, "probe").await.unwrap();
    }
}
