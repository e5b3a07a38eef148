//! Decides when a worker reads transport-wide feedback. A worker with little input does so at once. On a busy one, feedback
//! waits for a turn of the event loop that media or a timer cause; otherwise many wake-ups would be for feedback alone.

use std::time::{Duration, Instant};

/// A worker is busy if its turns and its datagrams of feedback add up to this in one [`WINDOW`], as with a meeting of four or
/// with ten viewers. It stays busy down to half of it, because waiting saves turns.
const BUSY_EVENTS: usize = 60;
const WINDOW: Duration = Duration::from_millis(200);
/// Shortest and longest interval of reads while feedback waits. Congestion and losses are noticed up to this much later;
/// clients collect feedback for 50 to 100 ms anyway. Audio comes every 20 ms, so it wakes the worker before the deadline.
const INTERVAL_MIN: Duration = Duration::from_millis(3);
const INTERVAL_MAX: Duration = Duration::from_millis(25);

/// Turns and feedback since a time.
#[derive(Debug)]
struct Window {
    since: Instant,
    turns: usize,
    datagrams: usize,
}

/// Recent input of one worker, and the time of its last read.
#[derive(Debug, Default)]
pub(crate) struct FeedbackWait {
    window: Option<Window>,
    /// Time of the last read; `None` unless the worker is busy.
    read_at: Option<Instant>,
}

impl FeedbackWait {
    /// Records a turn. `read` is the number of datagrams if the turn has read feedback.
    pub(crate) fn finish_turn(&mut self, now: Instant, read: Option<usize>) {
        let window = self.window.get_or_insert(Window { since: now, turns: 0, datagrams: 0 });
        window.turns += 1;
        let Some(datagrams) = read else { return };

        window.datagrams += datagrams;
        let mut is_waiting = self.read_at.is_some();
        if now.saturating_duration_since(window.since) >= WINDOW {
            let events_min = if is_waiting { BUSY_EVENTS / 2 } else { BUSY_EVENTS };
            is_waiting = window.datagrams > 0 && window.turns + window.datagrams >= events_min;
            self.window = None;
        }

        self.read_at = is_waiting.then_some(now);
    }

    /// Returns the latest time of the next read; `None` if feedback should wake the worker.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.read_at.map(|at| at + INTERVAL_MAX)
    }

    /// Whether feedback should be read in this turn.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        self.read_at.is_none_or(|at| now >= at + INTERVAL_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn feedback_waits_only_on_a_busy_worker() {
        let mut now = crate::downtrack::testing::start();
        let mut wait = FeedbackWait::default();
        let mut run = |wait: &mut FeedbackWait, turn_ms, datagrams| {
            for _ in 0..1_000 / turn_ms {
                now += Duration::from_millis(turn_ms);
                wait.finish_turn(now, wait.is_due(now).then_some(datagrams));
            }
            now
        };
        run(&mut wait, 10, 1);

        assert_eq!(wait.deadline(), None, "one speaker and five viewers");
        let last = run(&mut wait, 10, 12);
        assert_eq!(wait.deadline(), Some(last + INTERVAL_MAX), "60 viewers");
        assert!(!wait.is_due(last + INTERVAL_MIN / 2) && wait.is_due(last + INTERVAL_MIN));

        run(&mut wait, 2, 1);
        assert!(wait.deadline().is_some(), "many publishers");
        run(&mut wait, 2, 0);
        assert_eq!(wait.deadline(), None, "no timer without feedback");
    }
}
