//! Writes an object to the bucket or to this node's disk.

use crate::entry::{BUCKET, Content, CopyState, Entry};
use crate::keys::Kind;
use crate::service::{Objects, now_ms};
use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use starling_runtime::calls::Unavailable;
use starling_storage::{failure, log_failure};
use std::io;

/// Space that copies leave free, so that the database can still be written.
const RESERVED_BYTES: u64 = 4 << 20;

/// Reasons for which an object is not stored.
#[derive(Debug, thiserror::Error)]
pub enum PutError {
    /// The bytes ended with an error, or are not those of the entry.
    #[error(transparent)]
    Body(#[from] io::Error),
    /// The storage has failed.
    #[error(transparent)]
    Storage(#[from] Unavailable),
}

impl From<PutError> for Unavailable {
    fn from(error: PutError) -> Self {
        match error {
            PutError::Body(error) => Self::new(error.to_string()),
            PutError::Storage(error) => error,
        }
    }
}

impl Objects {
    /// Stores a new object, and returns its length once it and its entry are synced. A second node has it too, if one
    /// accepts it: in another zone, if possible.
    ///
    /// # Errors
    /// [`PutError`]. The object does not exist then.
    pub async fn put(
        &self,
        entry: Entry,
        body: &mut (dyn Stream<Item = io::Result<Bytes>> + Send + Unpin),
    ) -> Result<u64, PutError> {
        let lock = self.lock(&entry.id).await;
        let entry = self.write(entry, body).await?;
        drop(lock);
        if let Err(error) = self.secure(&entry.id).await {
            self.registry.publish(entry.deleted(self.time().latest_ms)).await;
            return Err(error.into());
        }
        Ok(entry.bytes())
    }

    /// Whether this node has room for the largest chat file.
    pub fn has_room_for_file(&self) -> bool {
        self.home(Kind::File).is_ok_and(|store| store.free_bytes() > self.config.uploads.bytes_max)
    }

    /// Stores and announces the entry of an object that was just written, and tries to make the second copy.
    pub(crate) async fn secure(&self, id: &str) -> Result<(), Unavailable> {
        let ids = [id];
        let (stored, (), ()) = tokio::join!(self.store_catalog(), self.announce(&ids), self.copy_now(id));
        stored
    }

    /// Writes bytes and claims them. They must match the entry's content, if it has one. The caller holds the lock.
    pub(crate) async fn write(
        &self,
        entry: Entry,
        body: &mut (dyn Stream<Item = io::Result<Bytes>> + Send + Unpin),
    ) -> Result<Entry, PutError> {
        let store = self.home(entry.kind())?;
        let failed = |error| failure("write", &entry.key, &error);
        if entry.bytes() > 0 && store.free_bytes() < entry.bytes().saturating_add(RESERVED_BYTES) {
            return Err(failure("write", &entry.key, &io::Error::from(io::ErrorKind::StorageFull)).into());
        }

        let mut upload = store.upload(&entry.key).map_err(failed)?;
        let mut hasher = crc32fast::Hasher::new();
        let mut bytes = 0;
        while let Some(part) = body.next().await.transpose()? {
            hasher.update(&part);
            bytes += part.len() as u64;
            upload.write(part).await.map_err(failed)?;
        }

        let checksum = hasher.finalize();
        let wanted = entry.content.unwrap_or(Content { version: entry.about.version, bytes, ..Content::default() });
        if wanted.bytes != bytes || wanted.checksum.is_some_and(|wanted| wanted != checksum) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!("{} does not match its checksum", entry.id),
            )
            .into());
        }

        upload.finish().await.map_err(failed)?;
        self.verified.lock().remove(&entry.id);

        // These let a node that has lost the catalog use the copy.
        if entry.kind() == Kind::Recording {
            self.write_status(store, &entry).await.map_err(failed)?;
        } else if let Err(error) = store.backdate(&entry.key, entry.about.kept_since_ms.unsigned_abs()).await {
            log_failure("write", &entry.key, &error);
        }

        let mut entry = Entry { content: Some(Content { checksum: Some(checksum), ..wanted }), ..entry };
        entry.claims = self.entry(&entry.id).map_or(entry.claims, |known| known.claims);
        let entry = match self.storage.shared() {
            Some(_) => entry.claimed(BUCKET, CopyState::Accepted, now_ms()),
            None => entry.claimed(self.name(), CopyState::Held(checksum), now_ms()),
        };
        self.apply(entry.clone());
        self.catalog().set_unchecked(&entry.id);

        Ok(entry)
    }
}
