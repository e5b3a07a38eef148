//! Reports of rooms that have ended, one object for each room's sid. A room can end twice, on both sides of a network partition; then the
//! two reports are merged as soon as one node has both.

use crate::objects::log_failure;
use crate::report::Report;
use crate::wire::{StorageAnswer, StorageCall};
use crate::{Storage, Store};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use object_store::Error;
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
        let mut found: Vec<_> = listing.objects.into_values().collect();
        found.sort_by_key(|found| Reverse(found.written_ms));
        let reading = found.into_iter().take(LISTED_MAX).map(|found| async move { self.read_report(&found.key).await });
        let read: Vec<Option<Report>> = stream::iter(reading).buffered(PARALLEL_READS).collect().await;
        let mut reports: Vec<Report> = read.into_iter().flatten().collect();
        reports.sort_by_key(|report| Reverse(report.ended_ms));
        Ok(reports)
    }

    /// The report of one room.
    ///
    /// # Errors
    /// [`Unavailable`] if the report may be in a store or on a node that does not answer.
    pub async fn report(&self, sid: &str) -> Result<Option<Report>, Unavailable> {
        if !starling_runtime::ids::is_sid(sid, "RM_") {
            return Ok(None);
        }
        match self.read_report(&report_key(sid)).await {
            None => self.list_objects(REPORTS).await.failure.map_or(Ok(None), Err),
            report => Ok(report),
        }
    }

    async fn read_report(&self, key: &str) -> Option<Report> {
        serde_json::from_slice(&self.read_whole_object(key).await?).ok()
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
        if self.merge_report(store, report).await.is_none() {
            return false;
        }
        // If this fails, `maintenance` replicates the report later.
        if !self.is_shared
            && let Some(to) = self.replica_node(&key)
        {
            self.replicate_report(&key, &to).await;
        }
        true
    }

    /// Sends a report to another node, which merges it with its own and returns the result. Returns whether both nodes have the merged
    /// report.
    pub(crate) async fn replicate_report(&self, key: &str, to: &MemberId) -> bool {
        let (Some(store), Some(report)) = (self.store.as_ref(), self.read_report(key).await) else { return false };
        match self.send_report(&report, to).await {
            Some(merged) if merged == report => true,
            Some(merged) => self.merge_report(store, merged).await.is_some(),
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

    /// Merges a report into the stored one of the same room; returns the result, or `None` if the store has failed.
    pub(crate) async fn merge_report(&self, store: &Store, report: Report) -> Option<Report> {
        // Folders have no conditional writes, so the lock protects the report between read and write.
        let _lock = self.report_lock.lock().await;
        let key = report_key(&report.sid);
        let merged = merge_into(store, &key, report).await;
        merged.inspect_err(|error| log_failure("write", &key, error)).ok().flatten()
    }
}

fn report_key(sid: &str) -> String {
    format!("{REPORTS}/{sid}.json")
}

pub(crate) fn is_report(key: &str) -> bool {
    key.starts_with(REPORTS)
}

/// Creates the report, or merges it into the stored one; returns the result.
async fn merge_into(store: &Store, key: &str, report: Report) -> Result<Option<Report>, Error> {
    let mut result = None;
    let merge = |stored: Option<&[u8]>| {
        // An unreadable report is replaced.
        let stored = stored.and_then(|bytes| serde_json::from_slice::<Report>(bytes).ok());
        let combined = stored.clone().map_or_else(|| report.clone(), |stored| stored.join(report.clone()));
        let is_new = stored.as_ref() != Some(&combined);
        result = Some(combined.clone());
        is_new.then(|| to_json(&combined))
    };
    let is_stored = store.merge(key, merge).await?;
    Ok(result.filter(|_| is_stored))
}

fn to_json(report: &Report) -> Bytes {
    serde_json::to_vec(report).unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Attendance;

    fn report(identity: &str) -> Report {
        let person = Attendance { identity: identity.into(), present_ms: 5, ..Attendance::default() };
        Report { sid: "RM_abcdefghijkl".into(), participants: vec![person], ..Report::default() }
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
        assert_eq!(store.list("reports", 9).await.unwrap().len(), 1);
    }
}
