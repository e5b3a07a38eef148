//! Pauses between the turns of a busy worker. Waking a thread costs as much as forwarding ten packets, so datagrams that
//! arrive shortly after each other share one turn, as with a network card's interrupt coalescing.

use super::core::TurnTraffic;
use std::time::{Duration, Instant};

/// Longest time between the starts of two turns that a pause causes. A packet waits for up to this time and
/// [`TIMER_SLACK`].
const INTERVAL_MAX: Duration = Duration::from_millis(1);
/// Time by which the kernel may end a pause late.
const TIMER_SLACK: Duration = Duration::from_micros(300);
/// Datagrams that one pause should collect at most: the kernel's receive buffer holds about 90 large packets if the node
/// may not enlarge it.
const DATAGRAMS_MAX: u32 = 32;
/// Share of turns that must be followed by a datagram within [`INTERVAL_MAX`]. A pause in which nothing arrives costs a
/// further wake-up; with random arrivals, pauses save wake-ups above a share of 1 − 1/e.
const FOLLOWED_MIN: f64 = 0.63;
/// Weight of the newest turn in that share.
const NEWEST_WEIGHT: f64 = 0.03;
/// Time after the last forwarded packet for which a worker counts as busy. Handshakes on an idle worker never wait.
const BUSY_TIME: Duration = Duration::from_millis(50);

/// Arrival statistics of one worker.
#[derive(Debug, Default)]
pub(crate) struct Coalescing {
    /// Start of the last turn that received datagrams.
    received_at: Option<Instant>,
    forwarded_at: Option<Instant>,
    /// Smoothed share of turns after which the next datagram came within [`INTERVAL_MAX`].
    followed: f64,
}

impl Coalescing {
    /// Records a turn that began at `started`. Returns the earliest start of the next one, if it should wait.
    pub(crate) fn finish_turn(&mut self, started: Instant, traffic: TurnTraffic) -> Option<Instant> {
        if traffic.packets_forwarded > 0 {
            self.forwarded_at = Some(started);
        }
        let datagrams = u32::try_from(traffic.datagrams_in).ok().filter(|count| *count > 0)?;
        let gap = started.saturating_duration_since(self.received_at.replace(started)?);
        let is_followed = gap <= INTERVAL_MAX + TIMER_SLACK;
        self.followed += (f64::from(u8::from(is_followed)) - self.followed) * NEWEST_WEIGHT;
        let interval = (gap.min(INTERVAL_MAX) * DATAGRAMS_MAX / datagrams).min(INTERVAL_MAX);
        (self.is_busy(started) && self.followed >= FOLLOWED_MIN).then_some(started + interval)
    }

    /// Whether media are being forwarded, so that the next packet soon causes a turn.
    pub(crate) fn is_busy(&self, now: Instant) -> bool {
        self.forwarded_at.is_some_and(|at| now.saturating_duration_since(at) < BUSY_TIME)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the pause after 100 turns in this interval.
    fn pause(interval_us: u64, datagrams_in: u64, packets_forwarded: u64) -> Option<Duration> {
        let start = crate::downtrack::testing::start();
        let mut coalescing = Coalescing::default();
        let turns = (0..100).map(|turn| start + Duration::from_micros(turn * interval_us));
        let pauses =
            turns.map(|at| Some(coalescing.finish_turn(at, TurnTraffic { datagrams_in, packets_forwarded })? - at));
        pauses.collect::<Vec<_>>().pop()?
    }

    #[test]
    fn worker_pauses_only_while_media_arrive_often() {
        assert_eq!(pause(1_000, 1, 3), Some(INTERVAL_MAX));
        assert_eq!(pause(20_000, 1, 3), None, "one microphone");
        assert_eq!(pause(1_000, 1, 0), None, "handshakes");
    }

    #[test]
    fn pause_is_shorter_if_the_receive_buffer_would_fill() {
        assert_eq!(pause(1_000, 128, 128), Some(Duration::from_micros(250)));
    }
}
