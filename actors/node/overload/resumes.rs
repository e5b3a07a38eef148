//! The queue of resumes at a host. Signal nodes pass on as many as they can, so a busy host has to limit those that run at once.
//! Otherwise each would end after its client had given up. Media flow while a client waits.

use super::admission::WAIT_MAX;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// Resumes that wait for the answer of their room. The next one starts when one is answered, so a busy node starts fewer.
pub(super) const RUNNING_MAX: usize = 64;

/// The places of running resumes.
#[derive(Debug)]
pub(super) struct Resumes(Semaphore);

impl Default for Resumes {
    fn default() -> Self {
        Self(Semaphore::new(RUNNING_MAX))
    }
}

impl Resumes {
    /// Waits for a place. Returns `None` if the client would not wait for the result.
    pub(super) async fn enter(&self) -> Option<SemaphorePermit<'_>> {
        let _waiting = Waiting::begin();
        timeout(WAIT_MAX, self.0.acquire()).await.ok()?.ok()
    }
}

/// Counts a waiting resume, also if its request is cancelled.
struct Waiting(metrics::Gauge);

impl Waiting {
    fn begin() -> Self {
        let gauge = metrics::gauge!("starling_admission_waiting_resumes");
        gauge.increment(1);
        Self(gauge)
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}
