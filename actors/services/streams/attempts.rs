//! Decides how long a destination is tried.

use crate::wire::{OutputState, OutputStatus};
use std::time::{Duration, Instant};

/// A destination that has never accepted the stream most likely has a wrong address or key.
const FIRST_PATIENCE: Duration = Duration::from_secs(5);
/// Longer than servers take to drop the connection of a node that has died.
const PATIENCE: Duration = Duration::from_secs(120);
/// A shorter connection does not end an outage: some servers accept a wrong key, and close then.
const STEADY: Duration = Duration::from_secs(10);
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Attempts {
    pub(crate) status: OutputStatus,
    patience: Duration,
    live_since: Option<Instant>,
    failing_since: Option<Instant>,
}

impl Attempts {
    pub(crate) fn new(was_live: bool) -> Self {
        let patience = if was_live { PATIENCE } else { FIRST_PATIENCE };
        Self { status: OutputStatus::default(), patience, live_since: None, failing_since: None }
    }

    pub(crate) fn connected(&mut self, now: Instant) {
        self.status.state = OutputState::Live;
        self.status.error = String::new();
        self.live_since.get_or_insert(now);
    }

    /// Returns the pause before the next attempt, if there is one.
    pub(crate) fn failed(&mut self, error: String, now: Instant) -> Option<Duration> {
        if self.live_since.take().is_some_and(|since| now - since >= STEADY) {
            self.patience = PATIENCE;
            self.failing_since = None;
        }
        let outage = now - *self.failing_since.get_or_insert(now);
        let is_retried = outage < self.patience;
        let state = if is_retried { OutputState::Connecting } else { OutputState::Failed };
        self.status = OutputStatus { state, error, retries: self.status.retries.saturating_add(is_retried.into()) };
        is_retried.then(|| (outage / 2).clamp(PAUSE_MIN, PAUSE_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Seconds from the first failure to the last, if each connection lasts for `live_s`.
    #[expect(clippy::disallowed_methods, reason = "only differences count")]
    fn outage(was_live: bool, live_s: u64) -> u64 {
        let mut attempts = Attempts::new(was_live);
        let start = Instant::now();
        let mut now = start;
        while let Some(pause) = attempts.failed("refused".into(), now)
            && (now - start).as_secs() < 999
        {
            attempts.connected(now + pause);
            now += pause + Duration::from_secs(live_s);
        }

        (now - start).as_secs().min(999)
    }

    #[test]
    fn only_a_destination_that_has_worked_is_tried_for_long() {
        assert_eq!([outage(false, 0), outage(false, 1), outage(true, 0), outage(false, 10)], [5, 5, 121, 999]);
    }
}
