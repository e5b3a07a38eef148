//! Removes the earlier values of a table's entries from the bucket and from the files of older versions. Those in the database go
//! with its rewrite, which covers all tables.

use crate::legacy_file::LegacyFile;
use crate::object_log::ObjectLog;
use crate::persistence::{blocking, parse, to_json};
use crate::registry::{Registry, now_ms};
use crate::table::Table;
use futures_util::future::{BoxFuture, try_join_all};
use starling_cluster::member::MemberId;
use starling_runtime::calls::Unavailable;
use starling_storage::{Store, failure};
use std::sync::atomic::Ordering;

/// A table that an erasure changes.
pub trait PurgedTable: Send + Sync {
    /// Fetches the changes that these nodes have, stores them, and leaves no earlier value outside the database's free pages.
    fn purge<'a>(&'a self, sources: &'a [MemberId]) -> BoxFuture<'a, Result<(), Unavailable>>;
}

impl<T: Table> PurgedTable for Registry<T> {
    fn purge<'a>(&'a self, sources: &'a [MemberId]) -> BoxFuture<'a, Result<(), Unavailable>> {
        Box::pin(async move {
            self.complete().await?;
            try_join_all(sources.iter().map(|source| self.catch_up(source))).await?;

            // A compaction that began before the erasure writes the earlier values again.
            let _repairing = self.persistence.repairing.lock().await;
            if let Some(store) = &self.persistence.shared {
                self.purge_bucket(store).await?;
            }

            if !T::LEGACY_FILE.is_empty() {
                for store in &self.persistence.legacy {
                    self.purge_legacy_file(store).await?;
                }
            }

            self.store_everywhere().await
        })
    }
}

impl<T: Table> Registry<T> {
    async fn store_everywhere(&self) -> Result<(), Unavailable> {
        if self.flush().await && self.persistence.is_saved.load(Ordering::Relaxed) {
            Ok(())
        } else {
            Err(Unavailable::new(format!("the storage has not accepted the {}", T::NAME)))
        }
    }

    async fn purge_bucket(&self, store: &Store) -> Result<(), Unavailable> {
        self.store_everywhere().await?;
        let log = ObjectLog::<T>::read(store).await?;
        let (entries, log) = blocking(move || (log.table.entries().cloned().collect(), log)).await?;
        self.merge_stored(entries).await;

        let is_damaged = log.is_damaged;
        if log.has_earlier_values() {
            log.compact(store, self.expiry_time_ms()).await?;
        }

        if is_damaged {
            return Err(Unavailable::new(format!("the bucket has a damaged object in tables/{}", T::KEY)));
        }
        Ok(())
    }

    /// The file stays for a rollback, with the present values of its entries.
    async fn purge_legacy_file(&self, store: &Store) -> Result<(), Unavailable> {
        let failed = |error| failure("write", T::LEGACY_FILE, &error);
        let Some((bytes, _)) = store.read_all(T::LEGACY_FILE).await.map_err(failed)? else { return Ok(()) };
        let Ok(earlier) = blocking(move || parse::<Vec<T::Entry>>(T::LEGACY_FILE, &bytes)).await? else {
            // No version can read the file, and the table is complete without it.
            return LegacyFile::delete(store, T::LEGACY_FILE).await.map_err(failed);
        };

        // An older node may have changed the file since its import.
        self.merge_stored(earlier.clone()).await;
        self.store_everywhere().await?;
        let present: Vec<T::Entry> =
            earlier.iter().filter_map(|entry| self.table().entry(&T::id(entry)).cloned()).collect();
        if present == earlier {
            return Ok(());
        }

        let json = blocking(move || to_json(&present)).await??;
        LegacyFile::replace(store, T::LEGACY_FILE, json.into(), now_ms()).await.map_err(failed)
    }
}
