//! The pace of the events upon which pages request a feature's state.

/// Shortest time between two events, milliseconds: in a large room, hundreds of people vote within seconds.
const EVENT_INTERVAL_MS: i64 = 1_000;

/// Combines the changes of one feature into one event per interval.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    is_changed: bool,
    notified_at_ms: i64,
}

impl Throttle {
    pub(crate) fn note_change(&mut self) {
        self.is_changed = true;
    }

    /// Time of the next event.
    pub(crate) fn poll_timeout(&self) -> Option<i64> {
        self.is_changed.then_some(self.notified_at_ms + EVENT_INTERVAL_MS)
    }

    /// Whether an event is due.
    pub(crate) fn take_event(&mut self, now_ms: i64) -> bool {
        let is_due = self.poll_timeout().is_some_and(|at_ms| at_ms <= now_ms);
        if is_due {
            self.is_changed = false;
            self.notified_at_ms = now_ms;
        }
        is_due
    }
}
