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
        let receipt = store.read_all(&file.receipt_key()).await?;
        let receipt = receipt.and_then(|(bytes, _)| serde_json::from_slice::<(String, i64)>(&bytes).ok());
        let Some((_, imported_ms)) = receipt.filter(|(hash, _)| *hash == file.hash()) else { return Ok(Some(file)) };
        if imported_ms < now_ms - KEPT_MS {
            store.delete(key).await?;
            store.delete(&file.receipt_key()).await?;
        }
        Ok(None)
    }

    /// Records that the file's entries are stored in today's form.
    pub(crate) async fn set_imported(&self, now_ms: i64) -> Result<(), ObjectError> {
        self.store.replace(&self.receipt_key(), serde_json::json!([self.hash(), now_ms]).to_string().into()).await
    }

    fn receipt_key(&self) -> String {
        format!("{}.imported", self.key)
    }

    fn hash(&self) -> String {
        Sha256::digest(&self.bytes).iter().map(|byte| format!("{byte:02x}")).collect()
    }
}
