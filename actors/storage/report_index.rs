//! Index of the reports that ended last, so that listing them costs the same at any count. An entry is an object
//! `index/reports/END-SID`, whose key says everything; entries never conflict, and need no conditional put.

use crate::failures::{failure, log_failure};
use crate::objects::NODE_CALL_TIMEOUT;
use crate::reports::{REPORTS, read_newest, report_key, report_sid, stored_report};
use crate::store::ObjectInfo;
use crate::wire::{NodeCall, StorageAnswer, StorageCall};
use crate::{Storage, Store, locked};
use futures_util::future::join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::Error;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::node_calls::{call_node, other_nodes};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::timeout;

/// Folder of the entries.
pub(crate) const INDEX: &str = "index/reports";
/// Object that exists once a scan has indexed the reports that were there before the index.
const SCANNED: &str = "index/reports/scanned";
/// Entries that stay: more than a list has, since the report of an entry may be missing.
const ENTRIES_MAX: usize = 200;
/// Entries that are written or deleted at the same time.
const PARALLEL_WRITES: usize = 16;
/// Reports of a scan that are compared at once. Larger batches need fewer reads.
const BATCH: usize = 20_000;
/// Difference between the clocks of a node and a bucket beyond which S3 refuses requests.
const CLOCK_SKEW_MS: i64 = 15 * 60_000;
/// Time for which a list waits for the scan at a node's start, if an earlier process has made the index. That scan finds something only
/// if an older version has run in between.
const START_SCAN_WAIT: Duration = Duration::from_secs(3);

/// The index as it is stored.
struct Entries {
    /// The newest first.
    entries: Vec<Entry>,
    is_scanned: bool,
}

struct Entry {
    ended_ms: i64,
    sid: String,
    written_ms: i64,
}

impl Storage {
    /// Writes the entry of a report. It comes before the report, so that a crash cannot leave a report unlisted.
    pub(crate) async fn index_report(&self, store: &Store, sid: &str, ended_ms: i64) -> Result<(), Error> {
        if ended_ms < self.index.floor_ms.load(Ordering::Relaxed) {
            return Ok(());
        }
        store.replace(&entry_key(ended_ms, sid), "\n".into()).await
    }

    /// The reports of this node's store that ended last, with their ends as `written_ms`.
    pub(crate) async fn newest_reports(&self, store: &Store) -> Result<Vec<ObjectInfo>, Unavailable> {
        let failed = |error| failure("list", REPORTS, &error);
        let unindexed_until_ms = self.unindexed_until_ms();
        if self.needs_scan(unindexed_until_ms) {
            let may_skip = unindexed_until_ms.is_none() && read_index(store).await.map_err(failed)?.is_scanned;
            let scan = self.scan_reports(store, unindexed_until_ms.map(|it| it.min(clock::calendar().unix_ms)));
            let scanned = if may_skip { timeout(START_SCAN_WAIT, scan).await.unwrap_or(Ok(())) } else { scan.await };
            scanned?;
        }
        let mut sids = BTreeSet::new();
        let entries = read_index(store).await.map_err(failed)?.entries.into_iter();
        // A room that ended twice has two entries.
        let entries = entries.filter(|entry| sids.insert(entry.sid.clone())).take(ENTRIES_MAX);
        Ok(entries
            .map(|entry| ObjectInfo { key: report_key(&entry.sid), bytes: 0, written_ms: entry.ended_ms })
            .collect())
    }

    /// Indexes reports that lack an entry, and deletes surplus and expired entries.
    pub(crate) async fn maintain_index(&self, store: &Store) {
        // While an older node runs, only lists scan.
        let past_ms = self.unindexed_until_ms().filter(|until_ms| *until_ms < clock::calendar().unix_ms);
        // A failure is logged, and the next round tries again.
        let _ = self.scan_reports(store, past_ms).await;
        if let Err(error) = self.trim_index(store).await {
            log_failure("delete", INDEX, &error);
        }
    }

    /// Asks nodes that have joined whether they write entries. With a bucket, older versions answer no request.
    pub(crate) async fn ask_new_nodes(&self) {
        let unknown = locked(&self.index.writers).update(other_nodes(&*self.cluster), clock::calendar().unix_ms);
        let call = &NodeCall::Storage { call: StorageCall::List { folder: INDEX.into() } };
        let asked = unknown.iter().map(|node| async move {
            if let Some(answer) = call_node(&*self.cluster, node, call, NODE_CALL_TIMEOUT).await {
                locked(&self.index.writers).answered(node, matches!(answer, StorageAnswer::Objects(_)));
            }
        });
        join_all(asked).await;
    }

    fn unindexed_until_ms(&self) -> Option<i64> {
        // No other node writes into a folder.
        self.shared()?;
        let mut writers = locked(&self.index.writers);
        writers.update(other_nodes(&*self.cluster), clock::calendar().unix_ms);
        writers.unindexed_until_ms()
    }

    /// Whether no scan of this process has started after that time, or at all.
    fn needs_scan(&self, after_ms: Option<i64>) -> bool {
        self.index.scanned_ms.load(Ordering::Acquire) <= after_ms.unwrap_or_default()
    }

    /// Goes through all reports and indexes the newest, unless a scan has started after `after_ms`.
    async fn scan_reports(&self, store: &Store, after_ms: Option<i64>) -> Result<(), Unavailable> {
        let _scanning = self.index.scanning.lock().await;
        if !self.needs_scan(after_ms) {
            return Ok(());
        }
        let started_ms = clock::calendar().unix_ms;
        let seen_ms = self.index.scanned_ms.load(Ordering::Acquire) - CLOCK_SKEW_MS;
        let since_ms = self.report_retention.cutoff_ms(started_ms).map_or(seen_ms, |cutoff_ms| cutoff_ms.max(seen_ms));
        let Entries { entries, is_scanned } =
            read_index(store).await.map_err(|error| failure("list", INDEX, &error))?;
        let missing = find_unindexed(store, entries, since_ms).await?;
        let keys = missing.into_iter().map(|(ended_ms, sid)| Ok(entry_key(ended_ms, &sid)));
        let write = |key: String| async move {
            store.replace(&key, "\n".into()).await.map_err(|it| failure("write", &key, &it))
        };
        stream::iter(keys).try_for_each_concurrent(PARALLEL_WRITES, write).await?;
        if !is_scanned {
            write(SCANNED.into()).await?;
        }
        self.index.scanned_ms.store(started_ms, Ordering::Release);
        Ok(())
    }

    async fn trim_index(&self, store: &Store) -> Result<(), Error> {
        let mut entries = read_index(store).await?.entries;
        let cutoff_ms = self.report_retention.cutoff_ms(clock::calendar().unix_ms).unwrap_or(i64::MIN);
        let mut surplus: Vec<Entry> = entries.extract_if(.., |entry| entry.written_ms <= cutoff_ms).collect();
        surplus.extend(entries.split_off(entries.len().min(ENTRIES_MAX)));
        self.index.floor_ms.store(entries.get(ENTRIES_MAX - 1).map_or(0, |last| last.ended_ms), Ordering::Relaxed);
        let delete = |entry: Entry| async move { store.delete(&entry_key(entry.ended_ms, &entry.sid)).await };
        stream::iter(surplus).map(Ok).try_for_each_concurrent(PARALLEL_WRITES, delete).await
    }
}

/// Ends and sids of the reports that belong into the index and have no entry, among those written after `since_ms`.
async fn find_unindexed(store: &Store, entries: Vec<Entry>, since_ms: i64) -> Result<Vec<(i64, String)>, Unavailable> {
    let indexed: BTreeSet<String> = entries.iter().map(|entry| entry.sid.clone()).collect();
    let mut newest: Vec<(i64, String)> = entries.into_iter().map(|entry| (entry.ended_ms, entry.sid)).collect();
    let mut batches = store.scan(REPORTS).try_chunks(BATCH);
    while let Some(mut batch) = batches.try_next().await.map_err(|error| failure("list", REPORTS, &error.1))? {
        let floor_ms = newest.get(ENTRIES_MAX - 1).map_or(since_ms, |(ended_ms, _)| since_ms.max(*ended_ms));
        batch.retain(|it| it.written_ms > floor_ms && report_sid(&it.key).is_some_and(|sid| !indexed.contains(sid)));
        let found = read_newest(batch, ENTRIES_MAX, |key| async move { stored_report(store, &key).await }).await?;
        newest.extend(
            found.into_iter().filter_map(|(key, report)| Some((report.ended_ms, report_sid(&key)?.to_owned()))),
        );
        newest.sort_by_key(|(ended_ms, _)| Reverse(*ended_ms));
        newest.truncate(ENTRIES_MAX);
    }
    newest.retain(|(_, sid)| !indexed.contains(sid));
    Ok(newest)
}

async fn read_index(store: &Store) -> Result<Entries, Error> {
    let listed = store.list(INDEX).await?;
    let entry = |object: &ObjectInfo| {
        let (ended_ms, sid) = object.key.rsplit('/').next()?.split_once('-')?;
        Some(Entry { ended_ms: ended_ms.parse().ok()?, sid: sid.to_owned(), written_ms: object.written_ms })
    };
    let mut entries: Vec<Entry> = listed.iter().filter_map(entry).collect();
    entries.sort_by(|one, other| (other.ended_ms, &other.sid).cmp(&(one.ended_ms, &one.sid)));
    Ok(Entries { entries, is_scanned: listed.iter().any(|object| object.key == SCANNED) })
}

fn entry_key(ended_ms: i64, sid: &str) -> String {
    format!("{INDEX}/{}-{sid}", ended_ms.max(0))
}
