//! Deletion of chat files and reports whose retention has passed.

use crate::expiry::{Dated, ExpiryQueue, Retention};
use crate::failures::log_failure;
use crate::files::{UPLOADS, room_folder, uploaded_ms};
use crate::maintenance::RunningRooms;
use crate::{Storage, Store};
use futures_util::{StreamExt, TryStreamExt, stream};
use starling_runtime::clock;
use std::collections::BTreeSet;

/// Objects that are deleted at the same time.
const PARALLEL_DELETES: usize = 16;
/// Objects of a scan that are handled together.
const BATCH: usize = 1_000;
/// Failed deletions that end a round: the store probably refuses all of them.
const FAILURES_MAX: usize = 100;

impl Storage {
    /// Deletes the objects whose retention has passed.
    pub(crate) async fn delete_expired(&self, store: &Store, running_rooms: &RunningRooms) {
        for retention in [&self.file_retention, &self.report_retention] {
            let Some(cutoff_ms) = retention.cutoff_ms(clock::calendar().unix_ms) else { continue };
            let mut round = Round { store, retention, running_rooms, cutoff_ms, failures: 0 };
            let expired = retention.queue().take_expired(cutoff_ms);
            match expired {
                Some(expired) => round.delete_or_queue(expired).await,
                None if round.scan().await => {}
                None => *retention.queue() = ExpiryQueue::default(),
            }
        }
    }
}

/// One round over one folder.
struct Round<'a> {
    store: &'a Store,
    retention: &'a Retention,
    running_rooms: &'a RunningRooms,
    cutoff_ms: i64,
    failures: usize,
}

impl Round<'_> {
    /// Goes through the whole folder; returns whether it reached the end.
    async fn scan(&mut self) -> bool {
        *self.retention.queue() = ExpiryQueue::for_scan(clock::calendar().unix_ms);
        // The age of a chat file follows from its id, so that it is the same on each node.
        let found = self.store.scan(self.retention.folder);
        let mut batches = found.map_ok(|it| (uploaded_ms(&it.key).unwrap_or(it.written_ms), it.key)).try_chunks(BATCH);
        while let Some(batch) = batches.next().await {
            match batch {
                Ok(batch) if self.failures < FAILURES_MAX => self.delete_or_queue(batch).await,
                Ok(_) => return false,
                Err(error) => {
                    log_failure("list", self.retention.folder, &error.1);
                    return false;
                }
            }
        }
        true
    }

    /// Deletes the objects that may go, and queues the others.
    async fn delete_or_queue(&mut self, mut objects: Vec<Dated>) {
        let mut expired: Vec<Dated> = objects.extract_if(.., |(since_ms, _)| *since_ms <= self.cutoff_ms).collect();
        if self.retention.folder == UPLOADS && !expired.is_empty() {
            // Files stay while their room runs. If a node does not answer, its rooms are unknown, so all files stay.
            let running = (self.running_rooms)().await;
            let running: Option<BTreeSet<String>> =
                running.map(|rooms| rooms.iter().map(|it| room_folder(it)).collect());
            let is_used =
                |key: &str| running.as_ref().is_none_or(|all| all.iter().any(|it| key.starts_with(it.as_str())));
            objects.extend(expired.extract_if(.., |(_, key)| is_used(key)));
        }
        while !expired.is_empty() && self.failures < FAILURES_MAX {
            let some = expired.split_off(expired.len().saturating_sub(FAILURES_MAX));
            let deleting = stream::iter(some).map(|object| delete(self.store, object));
            let results: Vec<_> = deleting.buffer_unordered(PARALLEL_DELETES).collect().await;
            for failed in results.into_iter().filter_map(Result::err) {
                self.failures += 1;
                objects.push(failed);
            }
        }
        let mut queue = self.retention.queue();
        objects.into_iter().chain(expired).for_each(|object| queue.add(object));
    }
}

/// Deletes an object; the error is the object that is still there.
async fn delete(store: &Store, object: Dated) -> Result<(), Dated> {
    store.delete(&object.1).await.map_err(|error| {
        log_failure("delete", &object.1, &error);
        object
    })
}
