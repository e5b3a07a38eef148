//! The repair: compares what this node's disk holds with the catalog, replaces lost copies, and applies the retention.

use crate::entry::Entry;
use crate::keys::Kind;
use crate::own_copies::Depth;
use crate::plan::{Nodes, Reason, Shortage, Work};
use crate::service::{Objects, now_ms};
use futures_util::future::BoxFuture;
use starling_protocol::RoomName;
use starling_runtime::clock;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const ROUND: Duration = Duration::from_secs(5);
/// Entries whose files are looked at in one round, besides those that have changed.
const SCRUBBED_MAX: usize = 200;
/// Bytes that are verified in one round, on average.
const SCRUBBED_BYTES: u64 = 50_000_000;
/// Time after which an unchanged file is read again.
pub(crate) const SCRUB_AGE: Duration = Duration::from_secs(7 * 24 * 3_600);

/// Entries for each second that passes over all files wait after the start.
const ENTRIES_PER_SECOND_OF_DELAY: usize = 20_000;

/// Reads the names of all rooms of the cluster; `None` if a node does not answer.
pub type RunningRooms = Box<dyn Fn() -> BoxFuture<'static, Option<Vec<RoomName>>> + Send + Sync>;

/// The objects of the cluster that have content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyStatus {
    /// Their number.
    pub objects: usize,
    /// Their size, each counted once.
    pub bytes: u64,
    /// The ids of those that have too few copies, the worst first.
    pub short: Vec<(Shortage, String)>,
}

impl CopyStatus {
    /// The number of objects with this shortage.
    #[must_use]
    pub fn count(&self, shortage: Shortage) -> usize {
        self.short.iter().filter(|it| it.0 == shortage).count()
    }
}

/// Age up to which a starting node repeats deletions from the bucket.
const REPEATED_DELETION_MS: i64 = 3_600_000;

impl Objects {
    /// Keeps the catalog and the copies up to date, and never returns.
    pub fn run(&self, running_rooms: RunningRooms) -> BoxFuture<'_, ()> {
        let repair = async move {
            while self.complete().await.is_err() {}
            // Each has its own pace: one round can take hours.
            tokio::join!(
                self.keep_imported(),
                self.keep_checked(),
                self.keep_scrubbed(),
                self.keep_copied(),
                self.keep_counted(&running_rooms)
            );
        };

        Box::pin(async move {
            tokio::join!(self.registry.run(), repair, self.keep_agreed());
        })
    }

    /// Lets a node with a large catalog finish its start, with which a pass over all files would compete for disk and CPU.
    pub async fn yield_to_start(&self) {
        let seconds = self.catalog().len() / ENTRIES_PER_SECOND_OF_DELAY;
        if seconds > 0 {
            sleep(Duration::from_secs(seconds as u64)).await;
        }
    }

    /// Counts the objects, and finds those with too few copies.
    pub async fn copy_status(&self) -> CopyStatus {
        let nodes = self.nodes();
        let mut objects = 0;
        let mut bytes = 0;
        let count = |entry: &Entry| {
            objects += usize::from(entry.content.is_some());
            bytes += entry.bytes();
            Some((nodes.shortage(entry)?, entry.id.clone()))
        };

        let mut short = self.select(count).await;
        short.sort();
        CopyStatus { objects, bytes, short }
    }

    /// Checks the entries that have changed. At a node's start, that is all of them.
    async fn keep_checked(&self) {
        let mut deleted_since_ms = now_ms() - REPEATED_DELETION_MS;
        self.yield_to_start().await;
        loop {
            let changed = Vec::from_iter(self.catalog().take_unchecked());
            // A failure is logged, and the scrub tries again.
            let _ = self.check_all(&changed, Depth::Length).await;
            self.announce_remaining().await;
            if !changed.is_empty() {
                self.needs_copies.notify_one();
            }
            self.repeat_deletions(&changed, std::mem::take(&mut deleted_since_ms)).await;
            sleep(self.round()).await;
        }
    }

    /// Goes round all entries slowly, to find damage in files that nobody reads.
    async fn keep_scrubbed(&self) {
        // A node that often restarts must not always begin at the same entry.
        let skipped = now_ms().unsigned_abs() as usize % self.catalog().after("").count().max(1);
        let mut after = self.catalog().after("").nth(skipped).map(|entry| entry.id.clone()).unwrap_or_default();
        loop {
            let mut ids = Vec::new();
            let mut bytes = 0;
            {
                let catalog = self.catalog();
                let wrapped = catalog.after(&after).chain(catalog.after("").take_while(|entry| entry.id <= after));
                for entry in wrapped.take(SCRUBBED_MAX) {
                    ids.push(entry.id.clone());
                    bytes += if self.is_scrub_due(entry) { entry.bytes() } else { 0 };
                    if bytes >= SCRUBBED_BYTES {
                        break;
                    }
                }
            }

            sleep(ROUND * u32::try_from(bytes / SCRUBBED_BYTES).unwrap_or(1).max(1)).await;
            let _ = self.check_all(&ids, Depth::Checksum(SCRUB_AGE)).await;
            after = ids.pop().unwrap_or_default();
        }
    }

    pub(crate) fn is_scrub_due(&self, entry: &Entry) -> bool {
        let verified = self.verified.lock().get(&entry.id).map(|it| it.at);
        entry.is_held_by(self.name()) && verified.is_none_or(|at| at + SCRUB_AGE <= clock::now())
    }

    async fn keep_copied(&self) {
        for round in (0..usize::MAX).cycle() {
            self.needs_copies.notified().await;
            let nodes = self.nodes();
            let mut short = self.select(|it| (nodes.work(it, false) == Some(Work::Copy)).then(|| it.id.clone())).await;
            // Objects that always fail must not hold up the others.
            let first = round.wrapping_mul(7_919) % short.len().max(1);
            short.rotate_left(first);
            self.copy_all(short, &Nodes::repair_targets).await;
            sleep(ROUND / 5).await;
        }
    }

    /// Updates the metrics and applies the retention.
    async fn keep_counted(&self, running_rooms: &RunningRooms) {
        let mut view = self.cluster.view();
        loop {
            let nodes = self.nodes();
            let mut short = [0_u32; 2];
            let agreed = self.agreed();
            let mut deleted = String::new();
            let mut cause = Reason::Request;
            let survey = |entry: &Entry| {
                // Transcripts follow their recording in the order of ids, and go with it whatever has deleted it.
                match (entry.kind(), entry.is_deleted()) {
                    (Kind::Recording, true) => {
                        deleted.clone_from(&entry.id);
                        cause = if entry.is_restorable { Reason::Retention } else { Reason::Request };
                    }
                    (Kind::Transcript, false) if entry.id.split('-').next() == Some(&deleted) => {
                        return Some((cause, entry.clone()));
                    }
                    _ => {}
                }

                if let Some(shortage) = nodes.shortage(entry) {
                    short[shortage as usize] += 1;
                }

                match nodes.work(entry, agreed.is_some_and(|agreed| agreed.has_expired(entry)))? {
                    Work::Delete(reason) => Some((reason, entry.clone())),
                    Work::Copy => None,
                }
            };

            let due = self.select(survey).await;
            metrics::gauge!("starling_storage_objects_at_risk", "copies" => "0").set(short[0]);
            metrics::gauge!("starling_storage_objects_at_risk", "copies" => "1").set(short[1]);
            if short[1] > 0 {
                self.needs_copies.notify_one();
            }

            self.delete_due(due, running_rooms).await;
            metrics::counter!("starling_storage_retention_rounds_total").increment(1);
            // The round ends this wait too.
            let _ = timeout(self.round(), view.wait_for(|view| view.generation != nodes.view.generation)).await;
            sleep(ROUND / 50).await;
        }
    }

    fn round(&self) -> Duration {
        let half = self.config.retention().shortest().map_or(ROUND, |time| time / 2);
        half.clamp(Duration::from_secs(1), ROUND)
    }
}
