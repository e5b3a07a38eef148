//! Reports of rooms that have ended, one object for each room's sid. A room can end twice, on both sides of a network partition; then the
//! two reports are merged as soon as one node has both.

use crate::failures::{failure, log_failure};
use crate::store::ObjectInfo;
use crate::wire::{StorageAnswer, StorageCall};
use crate::{Storage, Store};
use bytes::Bytes;
use futures_util::future::try_join_all;
use object_store::Error;
use starling_actor_types::report::Report;
use starling_cluster::member::MemberId;
use starling_runtime::calls::Unavailable;
use starling_runtime::clock;
use starling_runtime::node_calls::other_nodes;
use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Folder of all reports.
pub(crate) const REPORTS: &str = "reports";
/// Reports in a list: the newest ones.
const LISTED_MAX: usize = 100;
/// Reports that are read at the same time.
const PARALLEL_READS: usize = 16;
/// Pause after the first failed attempt to write a report. Each further pause is longer by the same time: ten minutes for all attempts.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Attempts to write a report; then it is lost.
const ATTEMPTS_MAX: u32 = 24;

impl Storage {
    /// Reports of the rooms that ended last, the newest first.
    ///
    /// # Errors
    /// [`Unavailable`] if the store or a living node does not answer.
    pub async fn reports(&self) -> Result<Vec<Report>, Unavailable> {
        let listing = self.list_objects(REPORTS).await;
        listing.failure.map_or(Ok(()), Err)?;
        let read = |key: String| async move { Ok(self.read_whole_object(&key).await?.and_then(|it| parse(&key, &it))) };
        let newest = read_newest(listing.objects.into_values().collect(), LISTED_MAX, read).await?;
        Ok(newest.into_iter().map(|(_, report)| report).collect())
    }

    /// The report of one room.
    ///
    /// # Errors
    /// [`Unavailable`] if the report is damaged, or may be in a store or on a node that does not answer.
    pub async fn report(&self, sid: &str) -> Result<Option<Report>, Unavailable> {
        if !starling_runtime::ids::is_sid(sid, "RM_") {
            return Ok(None);
        }
        let key = report_key(sid);
        let read = |bytes: Bytes| parse(&key, &bytes).ok_or_else(|| Unavailable::new("the stored report is damaged"));
        self.read_whole_object(&key).await?.map(read).transpose()
    }

    /// Writes the report of a room that has ended, in a background task.
    pub fn write_report(self: &Arc<Self>, report: Report) {
        let storage = Arc::clone(self);
        storage.pending_reports.fetch_add(1, Ordering::AcqRel);
        let lasted_ms = clock::calendar().unix_ms.saturating_sub(report.started_ms).max(0);
        metrics::histogram!("livekit_room_duration_seconds").record(lasted_ms as f64 / 1_000.0);
        tokio::spawn(async move {
            let sid = report.sid.clone();
            for attempt in 1..=ATTEMPTS_MAX {
                if storage.write_once(report.clone()).await {
                    metrics::counter!("starling_rooms_reported_total").increment(1);
                    break;
                }
                if attempt == ATTEMPTS_MAX {
                    tracing::error!(room = sid, "report of a room lost: no storage accepted it");
                }
                tokio::time::sleep(RETRY_PAUSE * attempt).await;
            }
            storage.pending_reports.fetch_sub(1, Ordering::AcqRel);
        });
    }

    /// Writes a report to this node's storage, or to another node's if this one has none. Returns whether it did.
    async fn write_once(&self, report: Report) -> bool {
        let Some(store) = self.store.as_ref() else {
            for member in other_nodes(&*self.cluster) {
                if self.send_report(&report, &member).await.is_some() {
                    return true;
                }
            }
            return false;
        };
        let key = report_key(&report.sid);
        if self.merge_report(store, report, None).await.is_none() {
            return false;
        }
        // If this fails, `maintenance` replicates the report later.
        if !self.is_shared
            && let Some(to) = self.replica_node(&key)
        {
            self.replicate_report(store, &key, &to).await;
        }
        true
    }

    /// Sends a report to another node, which merges it with its own and returns the result. Returns whether both nodes have the merged
    /// report, or there is none to send.
    pub(crate) async fn replicate_report(&self, store: &Store, key: &str, to: &MemberId) -> bool {
        let Ok(stored) = stored_report(store, key).await else { return false };
        let Some(report) = stored else { return true };
        match self.send_report(&report, to).await {
            Some(merged) if merged == report => true,
            Some(merged) => self.merge_replica(store, merged).await.is_some(),
            None => false,
        }
    }

    async fn send_report(&self, report: &Report, to: &MemberId) -> Option<Report> {
        let report = to_json(report).into();
        match self.call_storage(to, StorageCall::Report { report }).await {
            StorageAnswer::Report(merged) => serde_json::from_slice(&merged.bytes()).ok(),
            _ => None,
        }
    }

    /// Merges the report of another node, as [`Self::merge_report`]. Its retention runs from its end; otherwise each copy would renew it.
    pub(crate) async fn merge_replica(&self, store: &Store, report: Report) -> Option<Report> {
        let ended_ms = Some(report.ended_ms).filter(|ended_ms| (1..clock::calendar().unix_ms).contains(ended_ms));
        self.merge_report(store, report, ended_ms).await
    }

    /// Merges a report into the stored one of the same room; returns the result, or `None` if the store has failed.
    async fn merge_report(&self, store: &Store, report: Report, since_ms: Option<i64>) -> Option<Report> {
        // Folders have no conditional writes, so the lock protects the report between read and write.
        let _lock = if self.is_shared { None } else { Some(self.report_lock.lock().await) };
        let key = report_key(&report.sid);
        let failed = |error: &Error| log_failure("write", &key, error);
        self.index_report(store, &report.sid, report.ended_ms).await.inspect_err(failed).ok()?;
        let (merged, is_written) = merge_into(store, &key, report).await.inspect_err(failed).ok()??;
        if is_written {
            if let Some(since_ms) = since_ms
                && let Err(error) = store.backdate(&key, since_ms.unsigned_abs()).await
            {
                log_failure("write", &key, &error);
            }
            self.object_stored(&key, since_ms.unwrap_or_else(|| clock::calendar().unix_ms));
        }
        Some(merged)
    }
}

/// Reads the `count` reports that ended last, with their keys, the newest first. No report ends after it is written, so only those
/// written last are read; but all of them if their times of writing say nothing, as in a bucket that was copied.
pub(crate) async fn read_newest<F>(
    mut objects: Vec<ObjectInfo>,
    count: usize,
    read: impl Fn(String) -> F + Send + Sync,
) -> Result<Vec<(String, Report)>, Unavailable>
where
    F: Future<Output = Result<Option<Report>, Unavailable>> + Send,
{
    objects.sort_by_key(|object| Reverse(object.written_ms));
    let mut newest: Vec<(String, Report)> = Vec::new();
    for some in objects.chunks(PARALLEL_READS) {
        let floor_ms = newest.get(count - 1).map_or(i64::MIN, |(_, report)| report.ended_ms);
        let keys: Vec<String> = some.iter().filter(|it| it.written_ms > floor_ms).map(|it| it.key.clone()).collect();
        if keys.is_empty() {
            break;
        }
        let reports = try_join_all(keys.clone().into_iter().map(&read)).await?;
        newest.extend(keys.into_iter().zip(reports).filter_map(|(key, report)| Some((key, report?))));
        newest.sort_by_key(|(_, report)| Reverse(report.ended_ms));
        newest.truncate(count);
    }
    Ok(newest)
}

/// Reads a report from one store; `None` if it is missing or damaged.
pub(crate) async fn stored_report(store: &Store, key: &str) -> Result<Option<Report>, Unavailable> {
    let stored = store.read_all(key).await.map_err(|error| failure("read", key, &error))?;
    Ok(stored.and_then(|(bytes, _)| parse(key, &bytes)))
}

fn parse(key: &str, bytes: &[u8]) -> Option<Report> {
    serde_json::from_slice(bytes).inspect_err(|error| log_failure("read", key, error)).ok()
}

pub(crate) fn report_key(sid: &str) -> String {
    format!("{REPORTS}/{sid}.json")
}

pub(crate) fn report_sid(key: &str) -> Option<&str> {
    key.strip_prefix(REPORTS)?.strip_prefix('/')?.strip_suffix(".json").filter(|sid| !sid.contains('/'))
}

pub(crate) fn is_report(key: &str) -> bool {
    key.starts_with(REPORTS)
}

/// Creates the report, or merges it into the stored one; returns the result, and whether it had to be written.
async fn merge_into(store: &Store, key: &str, report: Report) -> Result<Option<(Report, bool)>, Error> {
    let (mut result, mut is_written) = (None, false);
    let merge = |stored: Option<&[u8]>| {
        // An unreadable report is replaced.
        let stored = stored.and_then(|bytes| serde_json::from_slice::<Report>(bytes).ok());
        let combined = stored.clone().map_or_else(|| report.clone(), |stored| stored.join(report.clone()));
        let is_new = stored.as_ref() != Some(&combined);
        (result, is_written) = (Some(combined.clone()), is_written || is_new);
        is_new.then(|| to_json(&combined))
    };
    let is_stored = store.merge(key, merge).await?;
    Ok(result.filter(|_| is_stored).map(|report| (report, is_written)))
}

fn to_json(report: &Report) -> Bytes {
    serde_json::to_vec(report).unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use starling_actor_types::report::Attendance;

    fn report(identity: &str) -> Report {
        let person = Attendance { identity: identity.into(), present_ms: 5, ..Attendance::default() };
        Report { sid: "RM_abcdefghijkl".into(), participants: vec![person], ..Report::default() }
    }

    #[tokio::test]
    async fn newest_reports_are_those_that_ended_last() {
        // Written right after their ends, and all copied later in another order.
        type WriteTime = fn(i64) -> i64;
        let cases: [(WriteTime, usize); 2] = [(|at| at + 1, 112), (|at| 5_000 - at, 1_000)];
        for (written_ms, expected_reads) in cases {
            let objects = (0..1_000).map(|at| ObjectInfo { key: at.to_string(), bytes: 0, written_ms: written_ms(at) });
            let reads = std::sync::atomic::AtomicUsize::new(0);
            let read = |key: String| {
                reads.fetch_add(1, Ordering::Relaxed);
                std::future::ready(Ok(Some(Report { ended_ms: key.parse().unwrap(), ..Report::default() })))
            };
            let newest = read_newest(objects.collect(), 100, read).await.unwrap();
            assert!(newest.iter().map(|(_, report)| report.ended_ms).eq((900..1_000).rev()));
            assert_eq!(reads.into_inner(), expected_reads);
        }
    }

    #[tokio::test]
    async fn reports_of_parallel_ends_are_merged() {
        let store = Store::in_memory();
        let identities = ["ada", "bob", "eve", "joe", "kim", "lea", "max", "zoe"];
        let ends = identities.map(|identity| merge_into(&store, "reports/a", report(identity)));
        for end in futures_util::future::join_all(ends).await {
            assert!(end.unwrap().is_some());
        }
        let (bytes, _) = store.read_all("reports/a").await.unwrap().unwrap();
        let merged: Report = serde_json::from_slice(&bytes).unwrap();
        assert_eq!(merged.participants.iter().map(|person| person.identity.as_str()).collect::<Vec<_>>(), identities);
        assert_eq!(store.list("reports").await.unwrap().len(), 1);
    }
}
