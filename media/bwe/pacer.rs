//! Spreads the packets of one subscriber over time, so that key frames do not overflow a thin path. Audio does not pass
//! through the pacer.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Interval in which waiting packets are sent.
pub const PACING_INTERVAL: Duration = Duration::from_millis(5);
/// Time of the pacing rate that packets may borrow while none waits. Usual frames then leave at once, as one segmented message,
/// and audio queues behind them on the path. Waiting packets cannot borrow; otherwise a key frame would keep that queue, which
/// looks like congestion. libwebrtc's pacer allows bursts of 40 ms.
const OVERDRAFT: Duration = Duration::from_millis(25);
/// Longest backlog at the pacing rate. A larger one is sent faster than the path's bandwidth.
const DELAY_MAX: Duration = Duration::from_millis(300);
/// Longest time for which packets that were sent without waiting hold up others.
const DEBT_MAX: Duration = Duration::from_millis(50);
/// Packets that may wait, about 1 s of all layers of a screen share. Beyond it the oldest leave at once.
const PACKETS_MAX: usize = 1024;

/// Packets that wait to be sent. `T` identifies a packet.
#[derive(Debug)]
pub struct Pacer<T> {
    waiting: VecDeque<(T, usize)>,
    bytes: usize,
    /// Bytes that may be sent now; negative after more was sent.
    credit: f64,
    /// [`OVERDRAFT`] in bytes.
    overdraft: f64,
    updated: Option<Instant>,
}

impl<T> Default for Pacer<T> {
    fn default() -> Self {
        Self { waiting: VecDeque::new(), bytes: 0, credit: 0.0, overdraft: 0.0, updated: None }
    }
}

impl<T> Pacer<T> {
    /// Whether no packet waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Whether a packet may leave without waiting. The caller then reports it with [`Self::spend`].
    #[must_use]
    pub fn is_open(&self, allows_bursts: bool) -> bool {
        self.waiting.is_empty() && self.credit > if allows_bursts { -self.overdraft } else { 0.0 }
    }

    /// Adds a packet of `size` bytes.
    pub fn push(&mut self, packet: T, size: usize) {
        self.waiting.push_back((packet, size));
        self.bytes += size;
    }

    /// Subtracts packets that were sent without waiting.
    pub fn spend(&mut self, size: usize) {
        self.credit -= size as f64;
    }

    /// Drops waiting packets that are no longer needed, asking for each in order.
    pub fn retain(&mut self, mut keep: impl FnMut(&T) -> bool) {
        let bytes = &mut self.bytes;
        self.waiting.retain(|(packet, size)| {
            let kept = keep(packet);
            *bytes -= if kept { 0 } else { *size };
            kept
        });
    }

    /// Adds the credit of the time that has passed. Without a `rate_bps` every packet is sent at once.
    pub fn refill(&mut self, rate_bps: Option<u64>, now: Instant) {
        let passed = now.saturating_duration_since(self.updated.replace(now).unwrap_or(now)).as_secs_f64();
        let Some(rate) = rate_bps else {
            self.credit = f64::INFINITY;
            return;
        };

        let needed = self.bytes as f64 / DELAY_MAX.as_secs_f64();
        let rate = (rate as f64 / 8.0).max(needed);
        let burst = rate * PACING_INTERVAL.as_secs_f64();
        self.overdraft = rate * OVERDRAFT.as_secs_f64();
        let owed = -rate * DEBT_MAX.as_secs_f64();
        self.credit = if self.credit.is_finite() { (self.credit.max(owed) + passed * rate).min(burst) } else { burst };
    }

    /// Returns the next packet that may be sent.
    pub fn pop(&mut self) -> Option<T> {
        if self.credit <= 0.0 && self.waiting.len() <= PACKETS_MAX {
            return None;
        }
        let (packet, size) = self.waiting.pop_front()?;
        self.bytes -= size;
        self.credit -= size as f64;
        Some(packet)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_leave_at_the_given_rate_and_at_once_without_one() {
        let mut now = crate::downtrack::testing::start();
        let mut pacer = Pacer::default();
        pacer.refill(Some(800_000), now);
        (0..20).for_each(|packet| pacer.push(packet, 1000));

        let mut sent = Vec::new();
        for _ in 0..20 {
            now += PACING_INTERVAL;
            pacer.refill(Some(800_000), now);
            sent.extend(std::iter::from_fn(|| pacer.pop()));
        }

        assert!((9..=12).contains(&sent.len()), "{sent:?} in 100 ms at 100 packets per second");
        pacer.retain(|packet| packet % 2 == 0);
        pacer.refill(None, now);
        sent.extend(std::iter::from_fn(|| pacer.pop()));
        assert!(sent.is_sorted() && sent.last() == Some(&18) && pacer.is_empty() && pacer.bytes == 0);
    }

    #[test]
    fn usual_frame_leaves_at_once_and_a_larger_one_waits() {
        let mut pacer = Pacer::default();
        let now = crate::downtrack::testing::start();
        let is_open_at = |pacer: &mut Pacer<u8>, millis| {
            pacer.refill(Some(800_000), now + Duration::from_millis(millis));
            pacer.is_open(true)
        };
        is_open_at(&mut pacer, 0);
        assert!(is_open_at(&mut pacer, 100));

        pacer.spend(3_600);
        assert!(!is_open_at(&mut pacer, 105) && is_open_at(&mut pacer, 107), "the frame takes 36 ms, less the burst");
        assert!(!pacer.is_open(false), "after congestion");

        pacer.push(0, 1_000);
        assert!(!is_open_at(&mut pacer, 130), "the packet would overtake another");
        assert_eq!(pacer.pop(), None, "the burst is still in the path's queue");

        is_open_at(&mut pacer, 132);
        assert_eq!(pacer.pop(), Some(0));
    }

    #[test]
    fn no_packet_waits_much_longer_than_the_limit() {
        let mut now = crate::downtrack::testing::start();
        let mut pacer = Pacer::default();
        (0..200).for_each(|packet| pacer.push(packet, 1000));
        for _ in 0..400 {
            now += PACING_INTERVAL;
            pacer.refill(Some(100_000), now);
            while pacer.pop().is_some() {}
        }
        assert!(pacer.is_empty());
    }
}
