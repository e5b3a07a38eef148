//! The JSON file in which older versions store a whole table. An import leaves it as it is, and may be repeated: it ends with a receipt
//! beside the file. The file stays for a month, for older nodes of the cluster and for a rollback.

use bytes::Bytes;
use sha2::{Digest, Sha256};
use starling_storage::{ObjectError, Store};

/// Time for which an imported file is kept after its last change. Tables keep deletions for longer.
pub(crate) const KEPT_MS: i64 = 30 * 24 * 3_600_000;

/// A file whose present content has not been imported.
#[derive(Debug)]
pub(crate) struct LegacyFile<'a> {
    store: &'a Store,
    key: &'static str,
    pub(crate) bytes: Bytes,
}

impl<'a> LegacyFile<'a> {
    /// `None` if there is nothing to import. Deletes a file that was imported long ago.
    pub(crate) async fn find(store: &'a Store, key: &'static str, now_ms: i64) -> Result<Option<Self>, ObjectError> {
        let Some((bytes, _)) = store.read_all(key).await? else { return Ok(None) };
        let file = Self { store, key, bytes };
        let receipt = store.read_all(&receipt_key(key)).await?;
        let receipt = receipt.and_then(|(bytes, _)| serde_json::from_slice::<(String, i64)>(&bytes).ok());
        let Some((_, imported_ms)) = receipt.filter(|(hash, _)| *hash == file.hash()) else { return Ok(Some(file)) };
        if imported_ms < now_ms - KEPT_MS {
            Self::delete(store, key).await?;
        }
        Ok(None)
    }

    /// Deletes a file with its receipt.
    pub(crate) async fn delete(store: &Store, key: &str) -> Result<(), ObjectError> {
        store.delete(key).await?;
        store.delete(&receipt_key(key)).await
    }

    /// Gives a file other entries, which are stored in today's form too.
    pub(crate) async fn replace(
        store: &'a Store,
        key: &'static str,
        bytes: Bytes,
        now_ms: i64,
    ) -> Result<(), ObjectError> {
        store.replace_private(key, bytes.clone()).await?;
        Self { store, key, bytes }.set_imported(now_ms).await
    }

    /// Records that the file's entries are stored in today's form.
    pub(crate) async fn set_imported(&self, now_ms: i64) -> Result<(), ObjectError> {
        self.store.replace(&receipt_key(self.key), serde_json::json!([self.hash(), now_ms]).to_string().into()).await
    }

    fn hash(&self) -> String {
        hex::encode(Sha256::digest(&self.bytes))
    }
}

fn receipt_key(key: &str) -> String {
    format!("{key}.imported")
}
