//! Protection after a stall. While a process stood still, other nodes may have placed its rooms again. During a
//! recovery period, in which messages about that arrive, the node admits no sessions to its rooms and answers no locate
//! requests as a directory node. Otherwise clients would resume at a host that retires the room a moment later, and
//! lose the connection a second time.

use crate::limits::{SETTLE_WINDOW, STALL_RECOVERY_MAX, STALL_THRESHOLD};
use std::time::Instant;

/// The recovery period after a stall.
#[derive(Debug, Default)]
pub(super) struct StallGuard {
    /// The end of the recovery period, and its latest end however long the links need to return.
    recovers_at: Option<(Instant, Instant)>,
}

impl StallGuard {
    /// Detects a stall: the timer for `deadline` is late by [`STALL_THRESHOLD`]. Every input checks this, because after
    /// a stall many queued inputs may come before the timer. Returns `true` once per stall.
    pub(super) fn detect_stall(&mut self, deadline: Option<Instant>, now: Instant) -> bool {
        let stalled = !self.is_recovering(now) && deadline.is_some_and(|deadline| now >= deadline + STALL_THRESHOLD);
        if stalled {
            self.recovers_at = Some((now + SETTLE_WINDOW, now + STALL_RECOVERY_MAX));
        }
        stalled
    }

    /// Restarts the period, because a member without a link could not report anything yet.
    pub(super) fn extend_recovery(&mut self, now: Instant) {
        if let Some((recovers_at, latest)) = self.recovers_at.as_mut().filter(|(recovers_at, _)| now < *recovers_at) {
            *recovers_at = (now + SETTLE_WINDOW).min(*latest);
        }
    }

    pub(super) fn is_recovering(&self, now: Instant) -> bool {
        self.recovers_at.is_some_and(|(recovers_at, _)| now < recovers_at)
    }
}
