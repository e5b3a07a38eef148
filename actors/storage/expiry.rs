//! The objects of a folder that expire next. One scan of the folder finds them, so that rounds of the retention need no listing.

use starling_runtime::clock::millis;
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Objects in a queue, about 100 bytes each. The folder is scanned again when they are deleted.
const QUEUED_MAX: usize = 10_000;

/// Time from which an object's retention runs, milliseconds since the epoch, and its key.
pub(crate) type Dated = (i64, String);

/// Retention of the objects in one folder.
#[derive(Debug)]
pub(crate) struct Retention {
    pub folder: &'static str,
    /// Zero = forever.
    pub keep: Duration,
    queue: Mutex<ExpiryQueue>,
}

impl Retention {
    pub(crate) fn new(folder: &'static str, keep: Duration) -> Self {
        Self { folder, keep, queue: Mutex::default() }
    }

    /// Objects up to this time have expired; `None` if they stay forever.
    pub(crate) fn cutoff_ms(&self, now_ms: i64) -> Option<i64> {
        (!self.keep.is_zero()).then(|| now_ms.saturating_sub(millis(self.keep)))
    }

    pub(crate) fn queue(&self) -> MutexGuard<'_, ExpiryQueue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The oldest objects of a folder.
#[derive(Debug, Default)]
pub(crate) struct ExpiryQueue {
    oldest: BTreeSet<Dated>,
    /// The queue has all objects from before this time; `None` without a scan.
    horizon_ms: Option<i64>,
}

impl ExpiryQueue {
    /// An empty queue for a scan that starts now.
    pub(crate) fn for_scan(now_ms: i64) -> Self {
        Self { oldest: BTreeSet::new(), horizon_ms: Some(now_ms) }
    }

    /// Adds an object, unless a later scan finds it in time.
    pub(crate) fn add(&mut self, object: Dated) {
        if self.horizon_ms.is_some_and(|horizon_ms| object.0 < horizon_ms) {
            self.oldest.insert(object);
        }
        if self.oldest.len() > QUEUED_MAX {
            self.horizon_ms = self.oldest.pop_last().map(|(since_ms, _)| since_ms);
        }
    }

    /// Takes the objects up to `cutoff_ms`; `None` if only a scan can find all of them.
    pub(crate) fn take_expired(&mut self, cutoff_ms: i64) -> Option<Vec<Dated>> {
        self.horizon_ms.filter(|horizon_ms| cutoff_ms < *horizon_ms)?;
        let later = self.oldest.split_off(&(cutoff_ms + 1, String::new()));
        Some(std::mem::replace(&mut self.oldest, later).into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_object_expires_on_time_with_a_scan_for_each_full_queue() {
        // Keys are in another order than times, and three objects share each time.
        let mut stored: BTreeSet<(String, i64)> =
            (0..35_000).map(|at| (format!("{}", at * 7_919 % 35_000), at / 3)).collect();
        let (mut queue, mut scans) = (ExpiryQueue::default(), 0);
        for cutoff_ms in (0..12_000).step_by(250) {
            let found = queue.take_expired(cutoff_ms).unwrap_or_else(|| {
                (queue, scans) = (ExpiryQueue::for_scan(20_000), scans + 1);
                stored.iter().map(|(key, at)| (*at, key.clone())).collect()
            });
            for (at, key) in found {
                if at <= cutoff_ms { assert!(stored.remove(&(key, at))) } else { queue.add((at, key)) }
            }
            assert!(stored.iter().all(|(_, at)| *at > cutoff_ms) && queue.oldest.len() <= QUEUED_MAX);
        }
        assert_eq!((stored.len(), scans), (0, 4));
    }

    #[test]
    fn objects_written_after_a_scan_need_another_one() {
        let mut queue = ExpiryQueue::for_scan(100);
        assert_eq!((queue.take_expired(99), queue.take_expired(100)), (Some(Vec::new()), None));
    }
}
