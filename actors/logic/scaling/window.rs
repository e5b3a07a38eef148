//! The maximum of a sliding window of time.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The recent values that no later one has reached, each with its time and a detail. They fall from front to back.
#[derive(Debug)]
pub(crate) struct PeakWindow<V, D>(VecDeque<(Instant, V, D)>);

impl<V, D> Default for PeakWindow<V, D> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<V: Copy + Ord, D: Copy> PeakWindow<V, D> {
    /// Adds a value, and returns the highest one that is younger than `length`, or this one.
    pub(crate) fn add(&mut self, value: V, detail: D, length: Duration, now: Instant) -> (Instant, V, D) {
        self.0.retain(|(at, earlier, _)| *earlier > value && now.saturating_duration_since(*at) < length);
        self.0.push_back((now, value, detail));
        self.0[0]
    }
}
