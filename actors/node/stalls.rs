//! Stalls of this process. While it stood still, other nodes may have continued its rooms, and it learns of that only later.

use starling_runtime::clock;
use std::sync::{Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

/// Interval at which the process notes that it runs.
const BEAT: Duration = Duration::from_millis(100);
/// A longer gap between two beats is a stall. No host is replaced sooner.
const GAP_MAX: Duration = Duration::from_millis(250);
/// Time after a stall in which links return and placement retires the replaced rooms.
const DOUBT: Duration = Duration::from_secs(10);

/// The latest beat and the end of the latest stall.
#[derive(Debug, Default)]
pub(crate) struct Stalls(Mutex<(Option<Instant>, Option<Instant>)>);

impl Stalls {
    /// Notes that the process runs. Returns whether it has stalled recently.
    pub(crate) fn beat(&self, now: Instant) -> bool {
        let (beat, stall) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if beat.replace(now).is_some_and(|before| now.saturating_duration_since(before) > GAP_MAX) {
            *stall = Some(now);
        }
        stall.is_some_and(|ended| now.saturating_duration_since(ended) < DOUBT)
    }
}

/// Beats as long as the node exists.
pub(crate) async fn watch(stalls: Weak<Stalls>) {
    while stalls.upgrade().map(|stalls| stalls.beat(clock::now())).is_some() {
        tokio::time::sleep(BEAT).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_causes_doubt_for_a_while() {
        let (stalls, start) = (Stalls::default(), clock::now());
        assert!(!stalls.beat(start) && !stalls.beat(start + BEAT));
        let woken = start + Duration::from_secs(1);
        let doubts = (0..200).take_while(|beats| stalls.beat(woken + BEAT * *beats)).count();
        assert_eq!(doubts, 100);
    }
}
