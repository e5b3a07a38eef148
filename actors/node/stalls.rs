//! Delays and stalls of this process. While it stood still, other nodes may have continued its rooms, and it learns of that only later.

use parking_lot::Mutex;
use starling_runtime::clock;
use std::sync::Weak;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// Interval at which the process notes that it runs.
const BEAT: Duration = Duration::from_millis(100);
/// A longer gap between two beats is a stall. No host is replaced sooner.
const GAP_MAX: Duration = Duration::from_millis(250);
/// Time after a stall in which links return and placement retires the replaced rooms.
const DOUBT: Duration = Duration::from_secs(10);

/// The stalls and the timer lag of this process, measured by its beats.
#[derive(Debug, Default)]
pub(crate) struct Stalls {
    /// The latest beat and the end of the latest stall.
    times: Mutex<(Option<Instant>, Option<Instant>)>,
    longest_lag_us: AtomicU64,
}

impl Stalls {
    /// Notes that the process runs. Returns whether it has stalled recently.
    pub(crate) fn beat(&self, now: Instant) -> bool {
        let (beat, stall) = &mut *self.times.lock();
        if beat.replace(now).is_some_and(|before| now.saturating_duration_since(before) > GAP_MAX) {
            *stall = Some(now);
        }
        stall.is_some_and(|ended| now.saturating_duration_since(ended) < DOUBT)
    }

    /// Returns the longest time by which the timer of a beat was late since the last call.
    pub(crate) fn take_lag(&self) -> Duration {
        Duration::from_micros(self.longest_lag_us.swap(0, Ordering::Relaxed))
    }
}

/// Beats as long as the node exists.
pub(crate) async fn watch(stalls: Weak<Stalls>) {
    let mut due = clock::now();
    while let Some(stalls) = stalls.upgrade() {
        let now = clock::now();
        let lag_us = u64::try_from(now.saturating_duration_since(due).as_micros()).unwrap_or(u64::MAX);
        stalls.longest_lag_us.fetch_max(lag_us, Ordering::Relaxed);
        stalls.beat(now);
        due = now + BEAT;
        tokio::time::sleep_until(due.into()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_causes_doubt_for_a_while() {
        let stalls = Stalls::default();
        let start = clock::now();
        assert!(!stalls.beat(start) && !stalls.beat(start + BEAT));
        let woken = start + Duration::from_secs(1);
        let doubts = (0..200).take_while(|beats| stalls.beat(woken + BEAT * *beats)).count();
        assert_eq!(doubts, 100);
    }

    #[tokio::test(start_paused = true)]
    async fn delay_of_a_blocked_runtime_is_returned_once() {
        let stalls = std::sync::Arc::new(Stalls::default());
        tokio::spawn(watch(std::sync::Arc::downgrade(&stalls)));
        tokio::task::yield_now().await;
        tokio::time::advance(4 * BEAT).await;
        tokio::time::sleep(BEAT).await;
        assert_eq!([stalls.take_lag(), stalls.take_lag()], [3 * BEAT, Duration::ZERO]);
    }
}
