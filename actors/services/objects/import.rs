//! Adds the chat files and reports that the catalog lacks: those of older versions, and those whose entries a crash or a lost database
//! has taken. It moves no file, so it can be interrupted and repeated. The egress service does the same for recordings.

use crate::entry::{BUCKET, Content, CopyState, Description, Entry};
use crate::files::uploaded_ms;
use crate::keys::{CONNECTIONS, CONTENT, Kind, RECORDINGS, REPORTS, TRANSCRIPTS, UPLOADS, id_of};
use crate::own_copies::Depth;
use crate::reads::Source;
use crate::reports::{described, parse};
use crate::service::{CHUNK, Objects, now_ms};
use futures_util::{StreamExt, TryStreamExt, stream};
use starling_runtime::calls::Unavailable;
use starling_storage::{ObjectInfo, Store, failure};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// Time between two searches. In a bucket, one costs a request for every 1,000 objects.
const SEARCH_INTERVAL: Duration = Duration::from_secs(6 * 3_600);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// Time for which a list waits for a search.
const SEARCH_WAIT: Duration = Duration::from_secs(3);
const PARALLEL_READS: usize = 16;

impl Objects {
    /// Waits until the catalog can be listed: it is complete, and has what older versions have written.
    ///
    /// # Errors
    /// While objects are being imported, and if the storage does not answer.
    pub async fn imported(&self) -> Result<(), Unavailable> {
        self.complete().await?;
        let mut progress = self.import.subscribe();
        let is_done = timeout(SEARCH_WAIT, progress.wait_for(|it| it.is_searched)).await.is_ok();

        // After an ordinary restart, the search finds nothing.
        if is_done || !progress.borrow().is_behind && self.catalog().after("").next().is_some() {
            return Ok(());
        }
        Err(Unavailable::new("the stored files and reports have not all been read yet"))
    }

    pub(crate) async fn keep_imported(&self) {
        loop {
            let is_done = self.search().await.is_ok();
            if is_done {
                self.import.send_modify(|import| {
                    import.is_searched = true;
                    import.is_behind = false;
                });
            }

            // The pause ends this wait too.
            let _ = timeout(if is_done { SEARCH_INTERVAL } else { RETRY_PAUSE }, self.needs_import.notified()).await;
        }
    }

    async fn search(&self) -> Result<(), Unavailable> {
        if let Some(folder) = self.storage.folder() {
            self.search_store(folder, &Source::Disk, &mut BTreeSet::new()).await?;
        }

        if let Some(bucket) = self.storage.shared() {
            let mut unseen = BTreeSet::from_iter(self.select(|it| it.is_held_by(BUCKET).then(|| it.id.clone())).await);
            self.search_store(bucket, &Source::Bucket, &mut unseen).await?;
            let lost = unseen
                .iter()
                .filter_map(|id| self.entry(id))
                .map(|it| it.claimed(BUCKET, CopyState::Missing, now_ms()));
            self.registry.publish_all(&Vec::from_iter(lost)).await;
        }

        Ok(())
    }

    /// Takes the objects that are in order out of `unseen`.
    async fn search_store(
        &self,
        store: &Store,
        source: &Source,
        unseen: &mut BTreeSet<String>,
    ) -> Result<(), Unavailable> {
        for folder in [REPORTS, CONNECTIONS, CONTENT, UPLOADS, RECORDINGS, TRANSCRIPTS] {
            let mut batches = store.scan(folder).try_chunks(CHUNK);
            while let Some(batch) = batches.try_next().await.map_err(|error| failure("list", folder, &error.1))? {
                for id in self.import_all(batch, source).await? {
                    unseen.remove(&id);
                }
            }
        }
        Ok(())
    }

    /// Imports one small folder from all places, for a request that cannot wait for a search.
    pub(crate) async fn import_folder(&self, folder: &str) -> Result<(), Unavailable> {
        for (store, source) in [(self.storage.folder(), Source::Disk), (self.storage.shared(), Source::Bucket)] {
            if let Some(store) = store {
                self.import_all(store.list(folder).await.map_err(|error| failure("list", folder, &error))?, &source)
                    .await?;
            }
        }
        Ok(())
    }

    /// Returns the ids of the files that match their entries.
    async fn import_all(&self, files: Vec<ObjectInfo>, source: &Source) -> Result<Vec<String>, Unavailable> {
        let results: Vec<_> =
            stream::iter(files).map(|it| self.import_one(it, source)).buffer_unordered(PARALLEL_READS).collect().await;
        let changed: Vec<&String> = results.iter().flatten().flatten().filter(|it| it.1).map(|it| &it.0).collect();
        self.announce(&changed).await;
        results.into_iter().filter_map(Result::transpose).map(|result| Ok(result?.0)).collect()
    }

    /// Returns the id if the file matches its entry, and whether that has changed.
    async fn import_one(&self, file: ObjectInfo, source: &Source) -> Result<Option<(String, bool)>, Unavailable> {
        let Some(id) = id_of(&file.key) else { return Ok(None) };
        let _lock = self.lock(id).await;
        let known = self.entry(id);
        let entry = match known.clone() {
            // A backup has brought it back, and its entry is on the way.
            Some(entry) if entry.is_restorable && file.written_ms > entry.deleted_ms => None,
            Some(entry) if entry.is_deleted() && *source == Source::Bucket => {
                // The failure is logged, and the next search tries again.
                let _ = self.remove_from_bucket(&entry).await;
                None
            }
            Some(entry) => Some(entry).filter(|it| !it.is_deleted()),
            None => self.describe(&file, source).await?,
        };
        let Some(mut entry) = entry else { return Ok(None) };

        if matches!(entry.kind(), Kind::File | Kind::Transcript) {
            // Of two copies that were found, the shorter one is cut.
            entry.content = entry.content.max(Some(Content { bytes: file.bytes, ..Content::default() }));
        }

        if !entry.kind().is_report() && entry.bytes() != file.bytes {
            return Ok(None);
        }

        if !entry.erased.is_empty() && entry.bytes() != file.bytes {
            self.catalog().set_unchecked(id);
        }

        if *source == Source::Bucket {
            self.apply(entry.claimed(BUCKET, CopyState::Accepted, now_ms()));
        } else if !entry.is_held_by(self.name()) {
            self.apply(entry.clone());
            // A failure of the bucket leaves the copy claimed, and the repair moves it later.
            let _ = self.check(entry, Depth::Length).await;
        }

        Ok(Some((id.into(), self.entry(id) != known)))
    }

    /// The entry for a file; `None` for a recording and for a damaged report.
    async fn describe(&self, file: &ObjectInfo, source: &Source) -> Result<Option<Entry>, Unavailable> {
        let entry = found_entry(file.key.clone(), file.written_ms);
        if entry.kind() == Kind::Recording {
            return Ok(None);
        }

        self.import.send_if_modified(|import| !std::mem::replace(&mut import.is_behind, true));
        if matches!(entry.kind(), Kind::File | Kind::Transcript) {
            return Ok(Some(entry));
        }
        let Some(bytes) = self.read_whole(&entry, source.clone()).await? else { return Ok(None) };
        let Some(report) = parse(&entry.key, &bytes) else {
            return Ok(Some(entry).filter(|entry| self.is_expired(entry)));
        };

        Ok(Some(described(entry, &report, &bytes, 0)))
    }
}

/// The entry of an object of which only the key is known.
pub(crate) fn found_entry(key: String, written_ms: i64) -> Entry {
    let time_ms = uploaded_ms(&key).unwrap_or(written_ms);
    Entry::new(key, Description { time_ms, kept_since_ms: time_ms, ..Description::default() })
}
