//! The repair: compares what this node's disk holds with the catalog, replaces lost copies, and applies the retention.

use crate::entry::Entry;
use crate::keys::{Kind, room_tag};
use crate::own_copies::Depth;
use crate::plan::{Shortage, Work};
use crate::service::{Objects, now_ms};
use futures_util::future::BoxFuture;
use starling_protocol::RoomName;
use starling_runtime::clock::{self, millis};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const ROUND: Duration = Duration::from_secs(5);
/// Entries whose files are looked at in one round, besides those that have changed.
const SCRUBBED_MAX: usize = 200;
/// Bytes that are verified in one round, on average.
const SCRUBBED_BYTES: u64 = 50_000_000;
/// Time after which an unchanged file is read again.
const SCRUB_AGE: Duration = Duration::from_secs(7 * 24 * 3_600);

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
            tokio::join!(self.registry.run(), repair);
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

    fn is_scrub_due(&self, entry: &Entry) -> bool {
        let verified = self.verified.lock().get(&entry.id).map(|it| it.at);
        entry.is_held_by(self.name()) && verified.is_none_or(|at| at + SCRUB_AGE <= clock::now())
    }

    async fn keep_copied(&self) {
        for round in 0_usize.. {
            self.needs_copies.notified().await;
            let nodes = self.nodes();
            let mut short = self.select(|it| (nodes.work(it, false) == Some(Work::Copy)).then(|| it.id.clone())).await;
            // Objects that always fail must not hold up the others.
            let first = round.wrapping_mul(7_919) % short.len().max(1);
            short.rotate_left(first);
            self.copy_all(short, false).await;
            sleep(ROUND / 5).await;
        }
    }

    /// Updates the metrics and applies the retention.
    async fn keep_counted(&self, running_rooms: &RunningRooms) {
        let mut view = self.cluster.view();
        loop {
            let nodes = self.nodes();
            let mut short = [0_u32; 2];
            let mut deleted = String::new();
            let survey = |entry: &Entry| {
                // Transcripts follow their recording in the order of ids, and go with it whatever has deleted it.
                match (entry.kind(), entry.is_deleted()) {
                    (Kind::Recording, true) => deleted.clone_from(&entry.id),
                    (Kind::Transcript, false) if entry.id.split('-').next() == Some(&deleted) => {
                        return Some((Work::Delete, entry.clone()));
                    }
                    _ => {}
                }

                if let Some(shortage) = nodes.shortage(entry) {
                    short[shortage as usize] += 1;
                }

                nodes
                    .work(entry, self.is_expired(entry))
                    .filter(|work| *work != Work::Copy)
                    .map(|work| (work, entry.clone()))
            };

            let expired = self.select(survey).await;
            metrics::gauge!("starling_storage_objects_at_risk", "copies" => "0").set(short[0]);
            metrics::gauge!("starling_storage_objects_at_risk", "copies" => "1").set(short[1]);
            if short[1] > 0 {
                self.needs_copies.notify_one();
            }

            self.apply_retention(expired, running_rooms).await;
            // The round ends this wait too.
            let _ = timeout(self.round(), view.wait_for(|view| view.generation != nodes.view.generation)).await;
            sleep(ROUND / 50).await;
        }
    }

    async fn apply_retention(&self, mut expired: Vec<(Work, Entry)>, running_rooms: &RunningRooms) {
        if expired.iter().any(|(_, entry)| entry.kind() == Kind::File) {
            // Files stay while their room runs. If a node does not answer, its rooms are unknown, so all files stay.
            let running: Option<BTreeSet<u128>> = running_rooms().await.map(|all| all.iter().map(room_tag).collect());
            expired.retain(|(_, it)| {
                it.kind() != Kind::File || running.as_ref().is_some_and(|all| !all.contains(&it.room_tag()))
            });
        }

        let own: Vec<String> = expired.extract_if(.., |it| it.0 == Work::Expire).map(|it| it.1.id).collect();
        self.expire(&own).await;

        // An object that cannot be deleted must not hold up the others. The failure is logged.
        let first = now_ms().unsigned_abs() as usize % expired.len().max(1);
        expired.rotate_left(first);
        let _ = self.bury(&Vec::from_iter(expired.into_iter().map(|it| it.1))).await;
    }

    fn retention(&self, kind: Kind) -> Duration {
        match kind {
            Kind::Recording | Kind::Transcript => self.config.keep_recordings,
            Kind::File => self.config.uploads.keep,
            Kind::Report | Kind::Connections => self.config.keep_reports,
        }
    }

    /// Whether the retention has passed, by this node's clock and settings.
    pub fn is_expired(&self, entry: &Entry) -> bool {
        self.expiry_ms(entry).is_some_and(|expiry_ms| expiry_ms <= now_ms())
    }

    /// The end of an object's retention; `None` if it is kept forever.
    pub fn expiry_ms(&self, entry: &Entry) -> Option<i64> {
        let keep = if entry.is_shared_content() { self.config.keep_content } else { self.retention(entry.kind()) };
        (!keep.is_zero()).then(|| entry.about.kept_since_ms.saturating_add(millis(keep)))
    }

    fn round(&self) -> Duration {
        let times = [Kind::Recording, Kind::File, Kind::Report].map(|kind| self.retention(kind) / 2);
        let times = times.into_iter().chain([self.config.keep_content / 2]);
        times.filter(|time| !time.is_zero()).fold(ROUND, Duration::min).max(Duration::from_secs(1))
    }
}
