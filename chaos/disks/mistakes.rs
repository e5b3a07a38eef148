//! Wrong clocks and settings. At most one node has a mistake at a time.

use starling_objects::{ALONE_TIME, ObjectsConfig, UploadLimits};
use starling_runtime::simulation::with_clock_ahead;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

/// The time of day at which a seed begins, milliseconds since the epoch.
pub(crate) const START_MS: i64 = 1_800_000_000_000;
pub(crate) const DAY_MS: i64 = 24 * 3_600_000;
/// The retention that the operator wants.
pub(crate) const KEEP: Duration = Duration::from_secs(180 * 24 * 3_600);
/// The retention in a wrong file.
pub(crate) const SHORT_KEEP: Duration = Duration::from_secs(1);

/// The clock of one machine. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clock(Arc<AtomicI64>);

impl Clock {
    pub(crate) fn ahead_ms(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn set_ahead(&self, ahead_ms: i64) {
        self.0.store(ahead_ms, Ordering::Relaxed);
    }

    /// Runs work by this clock.
    pub(crate) fn call<R>(&self, work: impl FnOnce() -> R) -> R {
        with_clock_ahead(self.ahead_ms(), work)
    }

    /// The same for a task.
    pub(crate) fn run<F: Future>(&self, task: F) -> impl Future<Output = F::Output> + use<F> {
        let clock = self.clone();
        let mut task = Box::pin(task);
        poll_fn(move |context| clock.call(|| task.as_mut().poll(context)))
    }
}

/// The settings of a node, as `src` derives them. With `has_served`, it has the time of its previous process.
pub(crate) fn settings(keep: Duration, has_others: bool, has_served: bool) -> ObjectsConfig {
    ObjectsConfig {
        uploads: UploadLimits { keep, ..UploadLimits::default() },
        keep_reports: keep,
        keep_content: keep,
        keep_recordings: keep,
        has_disk_limit: false,
        alone_time: if has_others { ALONE_TIME } else { Duration::ZERO },
        last_time_ms: has_served.then_some(START_MS),
    }
}
