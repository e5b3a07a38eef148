//! The queue of resumes at a host. If thousands ran at once, their work would delay the pongs of the other clients, which would
//! then resume too. So they start in turns, and a turn comes only when the runtime has got round to it: the busier the
//! node, the fewer turns. Media flow while a client waits.

use super::admission::{Verdict, WAIT_MAX};
use std::collections::VecDeque;
use std::time::Instant;

/// Resumes in one turn, for each core and on the smallest node. One takes about a millisecond. Smaller turns would leave the CPU
/// of a throttled process to the retries of refused clients.
const TURN_PER_CORE: u32 = 128;
const TURN_MIN: u32 = 8;
/// Resumes that may wait: half of the connections of an HTTP port.
pub(super) const WAITING_MAX: usize = 2_000;

/// Waiting resumes, each identified by a `T`.
#[derive(Debug)]
pub(super) struct Resumes<T> {
    /// Resumes in the current turn.
    started: u32,
    /// Waiting resumes with their deadlines.
    queue: VecDeque<(T, Instant)>,
    pub(super) cpu_limit_millicores: u32,
}

impl<T> Resumes<T> {
    pub(super) fn new(cpu_limit_millicores: u32) -> Self {
        Self { started: 0, queue: VecDeque::new(), cpu_limit_millicores }
    }

    /// Decides about a resume, or returns `None` and queues it for [`Self::poll`].
    pub(super) fn resume(&mut self, resume: T, now: Instant) -> Option<Verdict> {
        if self.queue.is_empty() && self.try_start() {
            return Some(Verdict::Admitted);
        }
        if self.queue.len() >= WAITING_MAX {
            return Some(Verdict::Refused);
        }

        self.queue.push_back((resume, now + WAIT_MAX));
        None
    }

    pub(super) fn begin_turn(&mut self) {
        self.started = 0;
    }

    /// The next waiting resume that is decided. One that has waited too long is refused, because its client would not wait for the result.
    pub(super) fn poll(&mut self, now: Instant) -> Option<(T, Verdict)> {
        let is_late = self.queue.front()?.1 <= now;
        if !is_late && !self.try_start() {
            return None;
        }

        let (resume, _) = self.queue.pop_front()?;
        Some((resume, if is_late { Verdict::Refused } else { Verdict::Admitted }))
    }

    /// Returns the place of an admitted resume whose client has gone.
    pub(super) fn refund(&mut self) {
        self.started = self.started.saturating_sub(1);
    }

    pub(super) fn waiting(&self) -> usize {
        self.queue.len()
    }

    /// Whether a further turn would change nothing.
    pub(super) fn is_idle(&self) -> bool {
        self.started == 0 && self.queue.is_empty()
    }

    fn try_start(&mut self) -> bool {
        let turn = (self.cpu_limit_millicores.saturating_mul(TURN_PER_CORE) / 1_000).max(TURN_MIN);
        let has_place = self.started < turn;
        self.started += u32::from(has_place);
        has_place
    }
}
