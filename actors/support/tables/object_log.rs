//! A table in a bucket: objects that never change, each a JSON list of entries. Merging all of them gives the table.
//!
//! A change adds an object. A compaction adds one with all that it has read, and then deletes what it has read. So any number of
//! nodes can write and compact at once, also in a bucket without conditional puts.

use crate::digest::fingerprint;
use crate::persistence::{blocking, parse, to_json};
use crate::table::Table;
use futures_util::{StreamExt, stream};
use starling_runtime::calls::Unavailable;
use starling_storage::{ObjectInfo, Store, failure};
use std::collections::BTreeSet;

/// Beginnings of the objects' names. A listing in pages that misses compacted changes reaches their snapshot later.
const CHANGE: &str = "change";
const SNAPSHOT: &str = "snapshot";
const PARALLEL_READS: usize = 16;
/// Listings in one read while other nodes compact.
const LISTINGS_MAX: usize = 8;

/// The content of a table's objects.
#[derive(Debug, Default)]
pub(crate) struct ObjectLog<T> {
    pub(crate) table: T,
    /// The objects that `table` contains.
    pub(crate) objects: Vec<ObjectInfo>,
    /// A further object cannot be read. It is left for the operator.
    pub(crate) is_damaged: bool,
    /// The fingerprints of all values in the objects.
    values: BTreeSet<u64>,
}

impl<T: Table> ObjectLog<T> {
    pub(crate) async fn list(store: &Store) -> Result<Vec<ObjectInfo>, Unavailable> {
        let folder = format!("tables/{}", T::KEY);
        store.list(&folder).await.map_err(|error| failure("list", &folder, &error))
    }

    pub(crate) async fn append(store: &Store, entries: Vec<T::Entry>) -> Result<(), Unavailable> {
        if entries.is_empty() {
            return Ok(());
        }
        Self::put(store, CHANGE, blocking(move || to_json(&entries)).await??).await
    }

    /// Reads at least all that was appended before the call.
    pub(crate) async fn read(store: &Store) -> Result<Self, Unavailable> {
        let mut log = Self::default();
        let mut seen = BTreeSet::new();
        for listing in 0..LISTINGS_MAX {
            let mut objects = Self::list(store).await?;
            objects.retain(|object| seen.insert(object.key.clone()));

            // An object that was gone is in a snapshot, which was written before it went.
            if listing > 0 && !objects.iter().any(|object| object.key.contains(SNAPSHOT)) {
                return Ok(log);
            }

            let read = |object: ObjectInfo| async move { (store.read_all(&object.key).await, object) };
            let mut reads = stream::iter(objects).map(read).buffer_unordered(PARALLEL_READS);
            while let Some((found, object)) = reads.next().await {
                if let Some((bytes, _)) = found.map_err(|error| failure("read", &object.key, &error))? {
                    log = blocking(move || log.with(object, &bytes)).await?;
                }
            }
        }

        Err(Unavailable::new(format!("the {} in the bucket keep changing", T::NAME)))
    }

    /// Whether the objects have several values for one entry.
    pub(crate) fn has_earlier_values(&self) -> bool {
        self.values.len() > self.table.entries().count()
    }

    /// Replaces the objects that were read by one.
    pub(crate) async fn compact(self, store: &Store, now_ms: i64) -> Result<(), Unavailable> {
        let Self { mut table, objects, .. } = self;
        let snapshot = move || {
            table.excess().iter().for_each(|id| table.remove(id));
            to_json(&table.entries().filter(|entry| !T::has_expired(entry, now_ms)).collect::<Vec<_>>())
        };
        Self::put(store, SNAPSHOT, blocking(snapshot).await??).await?;
        store.delete_all(objects).await.map_err(|error| failure("delete", T::KEY, &error))
    }

    fn with(mut self, object: ObjectInfo, bytes: &[u8]) -> Self {
        match parse::<Vec<T::Entry>>(&object.key, bytes) {
            Ok(entries) => {
                self.values.extend(entries.iter().map(fingerprint::<T>));
                entries.into_iter().for_each(|entry| self.table.merge(entry));
                self.objects.push(object);
            }
            Err(_) => self.is_damaged = true,
        }
        self
    }

    async fn put(store: &Store, kind: &str, json: Vec<u8>) -> Result<(), Unavailable> {
        let key = format!("tables/{}/{kind}-{:032x}.json", T::KEY, rand::random::<u128>());
        store.replace_private(&key, json.into()).await.map_err(|error| failure("write", &key, &error))
    }
}
