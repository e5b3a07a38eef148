//! The state that the monitor shares with joins and with the report of the load.

use super::admission::{Admission, Verdict};
use super::refusals::Refusals;
use super::resumes::Resumes;
use crate::pending_rejoins::PendingRejoins;
use parking_lot::{Mutex, MutexGuard};
use starling_runtime::clock;
use std::sync::OnceLock;
use std::sync::atomic::AtomicU8;
use tokio::sync::{Notify, oneshot};

type JoinQueue = Admission<oneshot::Sender<Verdict>>;

/// Admission and the level of load shedding.
#[derive(Debug, Default)]
pub(crate) struct Overload {
    /// Set when the monitor starts. Until then every join is admitted.
    pub(super) admission: OnceLock<Mutex<JoinQueue>>,
    /// Wakes the monitor when a join begins to wait.
    pub(super) has_waiting: Notify,
    pub(super) resumes: Resumes,
    pub(super) refusals: Mutex<Refusals>,
    /// People who come from another room, or whose resume may have failed.
    expected: Mutex<PendingRejoins>,
    /// People whose sessions have ended here.
    departed: Mutex<PendingRejoins>,
    pub(super) level: AtomicU8,
}

impl Overload {
    pub(super) fn admission(&self) -> Option<MutexGuard<'_, JoinQueue>> {
        self.admission.get().map(|admission| admission.lock())
    }

    pub(super) fn expected(&self) -> MutexGuard<'_, PendingRejoins> {
        self.expected.lock()
    }

    pub(super) fn departed(&self) -> MutexGuard<'_, PendingRejoins> {
        self.departed.lock()
    }

    /// Answers the waiting joins that are decided. Returns the number of the others.
    pub(super) fn answer_waiting(&self) -> usize {
        let Some(mut admission) = self.admission() else { return 0 };
        while let Some((join, verdict)) = admission.poll(clock::now()) {
            if join.send(verdict) == Err(Verdict::Admitted) {
                admission.refund();
            }
        }
        admission.waiting()
    }
}
