//! Limits the reliable messages that leave a worker with migrating peers. Readers share a waiting message, but each export has a copy.

use std::time::{Duration, Instant};

/// The backlog of one peer. It leaves room for the rest of the peer's state.
const PEER_BYTES_MAX: usize = 3 << 20;
/// All backlogs of one [`PERIOD`], within which the transfer of a room ends.
const PERIOD_BYTES_MAX: usize = 32 << 20;
const PERIOD: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct BacklogBudget {
    renews_at: Option<Instant>,
    left: usize,
}

impl BacklogBudget {
    /// Counts a backlog if it fits, and returns whether it does.
    pub(super) fn spend(&mut self, bytes: usize, now: Instant) -> bool {
        if self.renews_at.is_none_or(|at| at <= now) {
            *self = Self { renews_at: Some(now + PERIOD), left: PERIOD_BYTES_MAX };
        }
        let fits = bytes <= self.left.min(PEER_BYTES_MAX);
        if fits {
            self.left -= bytes;
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn many_slow_readers_export_a_bounded_amount() {
        let mut budget = BacklogBudget::default();
        let now = Instant::now();
        assert!(!budget.spend(PEER_BYTES_MAX + 1, now));
        let granted: usize = (0..500).map(|_| usize::from(budget.spend(1 << 20, now))).sum();
        assert_eq!(granted, 32);
        assert!(budget.spend(1 << 20, now + PERIOD));
    }
}
