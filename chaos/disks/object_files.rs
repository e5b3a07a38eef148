//! The simulated disk as an object store.

use crate::disk::Disk;
use crate::mistakes::START_MS;
use futures_util::stream::{BoxStream, StreamExt, TryStreamExt};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

impl fmt::Display for Disk {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("simulated disk")
    }
}

impl Disk {
    fn readable(&self) -> Arc<InMemory> {
        Arc::clone(&self.state().objects)
    }

    async fn writable(&self, needs_space: bool) -> Result<Arc<InMemory>> {
        tokio::time::sleep(Duration::from_millis(3)).await;
        self.for_write(needs_space)
            .map(|state| Arc::clone(&state.objects))
            .map_err(|it| Error::Generic { store: "disk", source: it.into() })
    }
}

#[async_trait::async_trait]
impl ObjectStore for Disk {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.writable(true).await?.put_opts(path, payload, options).await
    }

    async fn put_multipart_opts(&self, path: &Path, options: PutMultipartOptions) -> Result<Box<dyn MultipartUpload>> {
        self.writable(true).await?.put_multipart_opts(path, options).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        let found = self.readable().get_opts(path, options).await?;
        tokio::task::yield_now().await;
        Ok(GetResult { meta: dated(found.meta), ..found })
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let delete = async |disk: Self, path: Path| {
            if let Some(bytes) = disk.object(path.as_ref()) {
                disk.writable(false).await?.delete(&path).await?;
                disk.state().deleted.insert(path.clone(), bytes);
            }
            Ok(path)
        };
        let disk = self.clone();
        paths.and_then(move |path| delete(disk.clone(), path)).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.readable().list(prefix).map_ok(dated).boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.readable().list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.writable(true).await?.copy_opts(from, to, options).await
    }
}

/// Replaces the real time of a write by its number.
fn dated(meta: ObjectMeta) -> ObjectMeta {
    let number = meta.e_tag.as_ref().and_then(|tag| tag.trim_matches('"').parse().ok()).unwrap_or(0);
    let start = SystemTime::UNIX_EPOCH + Duration::from_millis(START_MS.unsigned_abs());
    ObjectMeta { last_modified: (start + Duration::from_millis(number)).into(), ..meta }
}
