//! Tables of any kind as JSON, for backups.

use crate::persistence::{blocking, parse, to_json};
use crate::purge::PurgedTable;
use crate::registry::Registry;
use crate::table::Table;
use futures_util::future::BoxFuture;
use starling_runtime::calls::Unavailable;

/// Entries in one list.
const PAGE_ENTRIES: usize = 1_000;

/// A table that a backup includes. Both operations fail while the storage does.
pub trait ExportedTable: PurgedTable {
    /// The table's name.
    fn name(&self) -> &'static str;
    /// All entries, deletions too, as JSON lists.
    fn export(&self) -> BoxFuture<'_, Result<Vec<Vec<u8>>, Unavailable>>;
    /// Merges such a list on all nodes, and stores it.
    fn import<'a>(&'a self, json: &'a [u8]) -> BoxFuture<'a, Result<(), Unavailable>>;
}

impl<T: Table> ExportedTable for Registry<T> {
    fn name(&self) -> &'static str {
        T::KEY
    }

    fn export(&self) -> BoxFuture<'_, Result<Vec<Vec<u8>>, Unavailable>> {
        Box::pin(async {
            self.complete().await?;
            let entries: Vec<T::Entry> = self.table().entries().cloned().collect();
            blocking(move || entries.chunks(PAGE_ENTRIES).map(|page| to_json(&page)).collect()).await?
        })
    }

    fn import<'a>(&'a self, json: &'a [u8]) -> BoxFuture<'a, Result<(), Unavailable>> {
        Box::pin(async {
            self.complete().await?;
            // An entry takes far more memory than its shortest JSON.
            if parse::<Vec<serde::de::IgnoredAny>>(T::KEY, json)?.len() > PAGE_ENTRIES {
                return Err(Unavailable::new(format!(
                    "a page of the {} has more than {PAGE_ENTRIES} entries",
                    T::NAME
                )));
            }

            self.publish_all(&parse::<Vec<T::Entry>>(T::KEY, json)?).await;
            self.store()
                .await
                .then_some(())
                .ok_or_else(|| Unavailable::new(format!("the storage has not accepted the {}", T::NAME)))
        })
    }
}
