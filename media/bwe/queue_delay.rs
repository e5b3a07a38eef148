//! Time that packets wait in the bottleneck's queue: the smallest delay of each feedback, above the smallest delay of
//! the last seconds. A key frame fills the queue for a moment and does not raise the smallest delay; a path that is
//! overloaded does.

/// Length in microseconds of one window of the smallest delay. The last two windows count. Clocks that differ by 100 ppm
/// shift the result by 3 ms within them.
const WINDOW_MICROS: i64 = 15_000_000;

#[derive(Debug, Default)]
pub(super) struct QueueDelay {
    /// Smallest difference of arrival and send time in the current and in the previous window.
    smallest: Option<i64>,
    previous: Option<i64>,
    window_ends: i64,
    /// Smallest difference of the current feedback.
    of_feedback: Option<i64>,
    /// Delay of the queue during the last feedback.
    standing: i64,
}

impl QueueDelay {
    /// Adds one packet. Both times are in microseconds; the clocks need not be synchronized.
    pub(super) fn add(&mut self, sent: i64, arrival: i64) {
        let delay = arrival - sent;
        self.of_feedback = Some(self.of_feedback.map_or(delay, |smallest| smallest.min(delay)));
    }

    /// Ends the processing of a feedback.
    pub(super) fn finish_feedback(&mut self, now: i64) {
        let Some(delay) = self.of_feedback.take() else { return };
        if now >= self.window_ends {
            // During a long time without feedback, the clocks have drifted apart.
            let is_recent = now < self.window_ends + WINDOW_MICROS;
            self.window_ends = now + WINDOW_MICROS;
            self.previous = if is_recent { self.smallest } else { None };
            self.smallest = None;
        }

        let smallest = self.smallest.map_or(delay, |smallest| smallest.min(delay));
        self.smallest = Some(smallest);
        self.standing = delay - self.previous.map_or(smallest, |previous| previous.min(smallest));
    }

    /// Returns the delay of the path with an empty queue in microseconds, by clocks that may differ.
    pub(super) fn shortest(&self) -> Option<i64> {
        self.smallest.into_iter().chain(self.previous).min()
    }

    /// Returns the delay of the queue in milliseconds.
    pub(super) fn millis(&self) -> f64 {
        self.standing as f64 / 1000.0
    }

    /// Takes the current delay for that of an empty queue: the route has changed, and the delay stays although less is
    /// sent.
    pub(super) fn rebase(&mut self) {
        *self = Self { window_ends: self.window_ends, ..Self::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_queue_that_lasts_for_a_whole_feedback_counts() {
        let mut queue = QueueDelay::default();
        let mut feedback = |now: i64, delays: &[i64]| {
            for delay in delays {
                queue.add(now, now + 7_000_000 + delay);
            }
            queue.finish_feedback(now);
            queue.millis()
        };
        assert_eq!(feedback(0, &[20_000, 21_000]), 0.0);
        assert_eq!(feedback(50_000, &[80_000, 40_000, 20_500]), 0.5, "a burst has drained");
        assert_eq!(feedback(100_000, &[80_000, 90_000]), 60.0);

        for second in 1..40 {
            feedback(second * 1_000_000, &[50_000]);
        }
        assert_eq!(feedback(40_000_000, &[50_000]), 0.0, "a longer route is not a queue");
        assert_eq!(feedback(1_840_000_000, &[140_000]), 0.0, "nor is the drift of half an hour without feedback");
    }
}
