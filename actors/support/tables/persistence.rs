//! Keeps a node's copy of a table in its database and in the bucket. One loop writes the changed entries, and another one compares the
//! copy with all that is stored.

use crate::digest::fingerprint;
use crate::legacy_file::LegacyFile;
use crate::object_log::ObjectLog;
use crate::registry::{Registry, now_ms};
use crate::table::Table;
use serde::Serialize;
use serde::de::DeserializeOwned;
use starling_runtime::calls::Unavailable;
use starling_storage::{Database, Storage, Store, failure, log_failure};
use std::collections::BTreeSet;
use std::mem::take;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::timeout;

/// Time for which a request waits for its write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// Interval at which expired entries are dropped, and the bucket is compared and compacted.
const REPAIR_INTERVAL: Duration = Duration::from_secs(3_600);
/// Writes of this node after which it counts the objects in the bucket.
const WRITES_PER_COUNT: u64 = 32;
/// A compaction is due at this many objects, and one more for every 100 entries. Its cost per change is thus constant.
const OBJECTS_MIN: usize = 64;
/// Entries that are handled before other tasks get a turn.
const CHUNK: usize = 500;

/// The places that store a table, and the progress of the writes.
#[derive(Debug, Default)]
pub(crate) struct Persistence {
    pub(crate) database: Option<Database>,
    /// The bucket, or else the folder that nodes in development mode share.
    pub(crate) shared: Option<Store>,
    /// Stores that may have a [`LegacyFile`].
    pub(crate) legacy: Vec<Store>,
    /// Number of the latest request to store everything.
    requested: watch::Sender<u64>,
    /// The latest request that was attempted, and whether it succeeded.
    attempted: watch::Sender<(u64, bool)>,
    /// Whether the copy has all rows of the database; `None` before the first attempt. Until it has, a write could replace a newer row.
    is_loaded: watch::Sender<Option<bool>>,
    /// Whether the database is known not to have lost this table.
    is_intact: AtomicBool,
    /// Whether the last write to the database has succeeded.
    pub(crate) is_saved: AtomicBool,
    /// Held during a repair or a purge.
    pub(crate) repairing: Mutex<()>,
    pub(crate) has_work: Notify,
    may_need_compaction: Notify,
}

impl Persistence {
    pub(crate) fn of(storage: &Storage) -> Self {
        let database = storage.database().cloned();
        let shared = if database.is_some() { storage.shared() } else { storage.stores().next() }.cloned();
        Self { database, shared, legacy: storage.stores().cloned().collect(), ..Self::default() }
    }

    /// Whether the database may have lost the table, and all other sources have been empty so far.
    pub(crate) fn lacks_source(&self) -> bool {
        let has_no_entries = |database: &Database| !database.has_entries.load(Ordering::Relaxed);
        !self.is_intact.load(Ordering::Relaxed) && self.database.as_ref().is_some_and(has_no_entries)
    }

    /// Has all changes stored, also in the bucket. Returns the number of the request.
    pub(crate) fn request(&self) -> u64 {
        self.requested.send_modify(|number| *number += 1);
        self.has_work.notify_one();
        *self.requested.borrow()
    }
}

impl<T: Table> Registry<T> {
    /// Waits until all changes are in the bucket, or without one are synced to the disk. Returns whether they are; otherwise
    /// [`Self::run`] keeps trying.
    pub async fn store(&self) -> bool {
        timeout(WRITE_TIMEOUT, self.flush()).await == Ok(true)
    }

    /// Waits until the rows of the database have been read, or that has failed once.
    pub async fn loaded(&self) {
        // The sender lives as long as `self`.
        let _ = self.persistence.is_loaded.subscribe().wait_for(Option::is_some).await;
    }

    pub(crate) async fn flush(&self) -> bool {
        let request = self.persistence.request();
        let mut attempted = self.persistence.attempted.subscribe();
        attempted.wait_for(|(number, _)| *number >= request).await.is_ok_and(|attempt| attempt.1)
    }

    /// Changes that arrive during a write share the next one.
    pub(crate) async fn keep_written(&self) {
        let persistence = &self.persistence;
        let mut shared_request = 0;
        let mut writes = 0_u64;
        loop {
            let request = *persistence.requested.borrow();
            let is_saved = self.save().await.is_ok();
            persistence.is_saved.store(is_saved, Ordering::Relaxed);
            persistence.is_loaded.send_modify(|is_loaded| *is_loaded = is_loaded.or(Some(false)));

            if request > shared_request && self.share().await.is_ok() {
                shared_request = request;
                writes += 1;
                if writes.is_multiple_of(WRITES_PER_COUNT) {
                    persistence.may_need_compaction.notify_one();
                }
            }

            let is_shared = shared_request == request;
            persistence
                .attempted
                .send_replace((request, if persistence.shared.is_some() { is_shared } else { is_saved }));
            let pause = if is_saved && is_shared { REPAIR_INTERVAL } else { RETRY_PAUSE };

            // The pause ends this wait too.
            let _ = timeout(pause, persistence.has_work.notified()).await;
        }
    }

    async fn save(&self) -> Result<(), Unavailable> {
        let Some(database) = &self.persistence.database else {
            self.table().unsaved.clear();
            return Ok(());
        };

        if *self.persistence.is_loaded.borrow() != Some(true) {
            let rows = database.read(T::KEY).await?;
            let entries = blocking(move || rows.iter().map(|row| parse(T::KEY, row)).collect::<Result<_, _>>());
            let saved = self.merge_stored(entries.await??).await;
            self.table().compare_saved(&saved);
            self.persistence.is_loaded.send_replace(Some(true));
        }

        let ids = take(&mut self.table().unsaved);
        let written = self.write_rows(database, &ids).await;
        written.inspect_err(|_| self.table().unsaved.extend(ids))
    }

    async fn write_rows(&self, database: &Database, ids: &BTreeSet<String>) -> Result<(), Unavailable> {
        let mut rows = Vec::new();
        for id in ids {
            rows.push((id.clone(), self.table().entry(id).map(to_json).transpose()?));
            tokio::task::consume_budget().await;
        }
        database.write(T::KEY, rows).await
    }

    async fn share(&self) -> Result<(), Unavailable> {
        let ids = take(&mut self.table().unshared);
        let Some(store) = &self.persistence.shared else { return Ok(()) };
        let entries = ids.iter().filter_map(|id| self.table().entry(id).cloned()).collect();
        ObjectLog::<T>::append(store, entries).await.inspect_err(|_| self.table().unshared.extend(ids))
    }

    pub(crate) async fn keep_repaired(&self) {
        let mut compacts = false;
        loop {
            if self.repair(compacts).await == Some(true) {
                // The interval ends this wait too.
                let _ = timeout(REPAIR_INTERVAL, self.compaction_due()).await;
                compacts = true;
            } else {
                tokio::time::sleep(RETRY_PAUSE).await;
                if !self.persistence.is_intact.load(Ordering::Relaxed) && !self.is_complete() {
                    let error = "the database is damaged or unreadable, and no other node or bucket has its tables";
                    log_failure("read", T::KEY, &std::io::Error::other(error));
                }
            }
        }
    }

    async fn compaction_due(&self) {
        loop {
            self.persistence.may_need_compaction.notified().await;
            if let Some(store) = &self.persistence.shared
                && ObjectLog::<T>::list(store).await.is_ok_and(|objects| objects.len() >= self.objects_max())
            {
                return;
            }
        }
    }

    fn objects_max(&self) -> usize {
        OBJECTS_MIN + self.table().len / 100
    }

    /// Reads all places, and gives each what it lacks. Returns whether this node has the whole table; `None` after a failure.
    async fn repair(&self, compacts: bool) -> Option<bool> {
        let _repairing = self.persistence.repairing.lock().await;
        let Persistence { database, shared, is_loaded, .. } = &self.persistence;
        self.loaded().await;
        self.table().prune(self.expiry_time_ms());

        let lost = match database {
            Some(database) if database.has_lost(T::KEY).await.unwrap_or(true) => Some(database),
            _ => None,
        };
        self.persistence.is_intact.store(lost.is_none(), Ordering::Relaxed);

        let (files, are_files_whole) = self.read_legacy_files().await.ok()?;
        let is_whole = match shared {
            Some(store) => self.read_shared(store, compacts, are_files_whole).await.ok()?,
            None => database.is_none() || lost.is_none() && *is_loaded.borrow() == Some(true),
        };
        if !self.record_read(is_whole && are_files_whole) {
            return Some(false);
        }

        if lost.is_some() {
            self.table().compare_saved(&BTreeSet::new());
        }

        self.flush().await.then_some(())?;
        for file in files {
            file.set_imported(now_ms()).await.map_err(|error| failure("write", T::LEGACY_FILE, &error)).ok()?;
        }

        if let Some(database) = lost
            && self.table().unsaved.is_empty()
            && database.set_restored(T::KEY).await.is_ok()
        {
            tracing::info!("the {} in the database are restored", T::NAME);
        }

        Some(true)
    }

    /// Returns the files to import, and whether all could be read.
    async fn read_legacy_files(&self) -> Result<(Vec<LegacyFile<'_>>, bool), Unavailable> {
        let mut files = Vec::new();
        let mut are_whole = true;
        if T::LEGACY_FILE.is_empty() {
            return Ok((files, true));
        }

        for store in &self.persistence.legacy {
            let found = LegacyFile::find(store, T::LEGACY_FILE, now_ms()).await;
            let Some(file) = found.map_err(|error| failure("read", T::LEGACY_FILE, &error))? else { continue };
            let bytes = file.bytes.clone();
            match blocking(move || parse(T::LEGACY_FILE, &bytes)).await? {
                Ok(entries) => drop(self.merge_stored(entries).await),
                Err(_) => are_whole = false,
            }
            files.push(file);
        }

        Ok((files, are_whole))
    }

    /// Returns whether all objects could be read.
    async fn read_shared(&self, store: &Store, compacts: bool, are_files_whole: bool) -> Result<bool, Unavailable> {
        let log = ObjectLog::<T>::read(store).await?;
        let (entries, log) = blocking(move || (log.table.entries().cloned().collect(), log)).await?;
        let shared = self.merge_stored(entries).await;
        self.table().compare_shared(&shared);

        let is_whole = !log.is_damaged;
        // Requests need not wait for the compaction, which may also fail.
        self.record_read(is_whole && are_files_whole);
        if log.objects.len() >= if compacts { 2 } else { self.objects_max() } {
            // The failure is logged, and the next round tries again.
            let _ = log.compact(store, self.expiry_time_ms()).await;
        }

        Ok(is_whole)
    }

    /// Returns the fingerprints of the entries.
    pub(crate) async fn merge_stored(&self, mut entries: Vec<T::Entry>) -> BTreeSet<u64> {
        let mut fingerprints = BTreeSet::new();
        let mut is_changed = false;
        while !entries.is_empty() {
            let chunk = entries.split_off(entries.len().saturating_sub(CHUNK));
            fingerprints.extend(chunk.iter().map(fingerprint::<T>));
            is_changed |= self.merge_found(chunk);
            tokio::task::yield_now().await;
        }

        if is_changed {
            self.sync_again();
        }
        fingerprints
    }
}

/// Runs work whose time grows with the table on another thread.
pub(crate) async fn blocking<R: Send + 'static>(work: impl FnOnce() -> R + Send + 'static) -> Result<R, Unavailable> {
    starling_runtime::simulation::blocking(work).await.map_err(|error| Unavailable::new(error.to_string()))
}

pub(crate) fn to_json(value: &impl Serialize) -> Result<Vec<u8>, Unavailable> {
    serde_json::to_vec(value).map_err(|error| failure("write", "tables", &error))
}

/// The log gets only the place of an error, whose text could quote a secret.
pub(crate) fn parse<V: DeserializeOwned>(key: &str, json: &[u8]) -> Result<V, Unavailable> {
    serde_json::from_slice(json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json)).map_err(|error| {
        let place = format!("damaged in line {}, column {}", error.line(), error.column());
        failure("read", key, &std::io::Error::other(place))
    })
}
