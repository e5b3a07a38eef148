//! Congestion by the delay of the path's queue: a queue that is long, and stays long.

use super::busy_path::BusyPath;
use super::queue_delay::QueueDelay;
use super::trendline::{Trendline, Usage};
use std::time::{Duration, Instant};

/// Delay of the queue in milliseconds that is congestion if the queue grows, and in any case.
const QUEUE_GROWING_MS: f64 = 15.0;
const QUEUE_LONG_MS: f64 = 60.0;
/// Bytes of a usual burst, such as the larger frames of several videos. On a thin path, the time to send it is added to both
/// delays.
const BURST_BYTES: f64 = 4_000.0;
/// Time for which the queue must be that long, so that a key frame is no congestion, and all packets of the measured rate
/// have passed a busy path. A longer queue is congestion in the second feedback.
const QUEUE_TIME_MIN: Duration = Duration::from_millis(150);
const QUEUE_FULL_MS: f64 = 120.0;
/// Delay of the queue in milliseconds from which packets that wait for each other show the bandwidth, and no short stalls.
const QUEUE_BUSY_MS: f64 = 30.0;
/// Delay of the queue in milliseconds that is congestion during a probe, which fills the queue itself.
const QUEUE_PROBED_MS: f64 = 200.0;
/// Longest time for which a probe's queue drains.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(2);
/// Time after which a delay that does not fall with the bit rate is that of a longer route.
const QUEUE_TIME_MAX: Duration = Duration::from_secs(4);

/// Delay of the queue, its trend, and since when it has been too long.
#[derive(Debug)]
pub(super) struct QueueMonitor {
    delay: QueueDelay,
    trendline: Trendline,
    busy: BusyPath,
    long_since: Option<Instant>,
    /// Time until which the queue is that of a probe.
    drains_until: Option<Instant>,
}

impl QueueMonitor {
    pub(super) fn new() -> Self {
        Self {
            delay: QueueDelay::default(),
            trendline: Trendline::new(),
            busy: BusyPath::default(),
            long_since: None,
            drains_until: None,
        }
    }

    /// Adds one packet of `size` bytes. Both times are in microseconds; the clocks need not be synchronized.
    pub(super) fn add(&mut self, sent: i64, arrival: i64, size: u16) {
        self.trendline.add(sent, arrival);
        if let Some(shortest) = self.delay.shortest() {
            self.busy.add(sent, arrival, size, shortest);
        }
        self.delay.add(sent, arrival);
    }

    /// Ends the processing of a feedback.
    pub(super) fn finish_feedback(&mut self, now: i64) {
        self.delay.finish_feedback(now);
    }

    /// Returns the delay of the queue in milliseconds.
    pub(super) fn millis(&self) -> f64 {
        self.delay.millis()
    }

    /// Returns the bandwidth of the path in bits per second if packets have waited for each other: all of the last
    /// feedback for some time, or its last ones in a queue that fills fast.
    pub(super) fn busy_bps(&self) -> Option<f64> {
        if self.millis() > QUEUE_BUSY_MS || self.busy.is_filling() { self.busy.bps() } else { None }
    }

    /// Whether the queue is so long that it would be congestion if it grew.
    pub(super) fn is_noticeable(&self) -> bool {
        self.millis() > QUEUE_GROWING_MS
    }

    /// Takes the queue for that of a probe until it is short again.
    pub(super) fn allow_drain(&mut self, now: Instant) {
        self.drains_until = Some(now + DRAIN_TIME_MAX);
    }

    /// Whether more is sent than the path carries. Call it after each feedback. `bps` is the estimated bandwidth of the
    /// path; `is_probed` means that a probe is running.
    pub(super) fn is_congested(&mut self, bps: f64, is_probed: bool, now: Instant) -> bool {
        let is_short = !self.is_noticeable();
        self.drains_until.take_if(|until| is_short || *until < now);
        if !self.is_too_long(bps, is_probed || self.drains_until.is_some()) {
            self.long_since = None;
            return false;
        }

        let passed = now.saturating_duration_since(*self.long_since.get_or_insert(now));
        if passed > QUEUE_TIME_MAX {
            self.delay.rebase();
            self.long_since = None;
            return false;
        }

        // After a stall of a wireless path, the first feedback alone reports a long queue.
        !passed.is_zero() && (passed >= QUEUE_TIME_MIN || self.millis() >= QUEUE_FULL_MS)
    }

    fn is_too_long(&self, bps: f64, is_probed: bool) -> bool {
        // A burst is over before the next one on a path of 1 Mbit/s.
        let burst_ms = (BURST_BYTES * 8_000.0 / bps - BURST_BYTES * 8_000.0 / 1e6).max(0.0);
        let delay = self.millis() - burst_ms;
        if is_probed {
            return delay > QUEUE_PROBED_MS;
        }
        delay > QUEUE_LONG_MS || delay > QUEUE_GROWING_MS && self.trendline.usage() == Usage::Over
    }
}
