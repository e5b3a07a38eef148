//! Unix time for state machines, which get the time as an `Instant`.

use std::time::{Duration, Instant};

/// One moment on both clocks. State machines get only the monotonic time, and compute the Unix time from this.
#[derive(Clone, Copy, Debug)]
pub struct Calendar {
    /// A moment of the monotonic clock.
    pub at: Instant,
    /// Milliseconds of Unix time at this moment.
    pub unix_ms: i64,
}

impl Calendar {
    /// Milliseconds of Unix time at `now`.
    pub fn unix_ms(&self, now: Instant) -> i64 {
        self.unix_ms.saturating_add(millis(now.saturating_duration_since(self.at)))
    }
}

/// Whole milliseconds of a duration.
pub fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
