//! Times of probes: they follow each other while the path carries them, and pause after a limit or congestion.

use super::probe::ProbeResult;
use starling_backoff::Backoff;
use std::time::{Duration, Instant};

/// First and longest pause after a probe that the path did not carry; it doubles.
const PROBE_BACKOFF: Backoff = Backoff::from_secs(1, 3);
/// Pause after congestion before the next probe.
pub(super) const PROBE_CALM: Duration = Duration::from_secs(2);
/// Pause after a probe that had too little to send, as before a subscriber's first key frame.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// Such probes in a row after which the higher layer itself is the probe: a subscriber without RTX cannot be probed.
const UNSENT_MAX: u8 = 8;
/// Pause after such an increase without a probe, a *trial*.
const TRIAL_PAUSE: Duration = Duration::from_secs(10);

/// Schedule of the probes of one path.
#[derive(Debug)]
pub(super) struct ProbeSchedule {
    next_probe: Instant,
    /// Pause after the next probe that the path does not carry.
    pause: Duration,
    /// Probes in a row that had too little to send.
    unsent: u8,
    /// Whether the next probe has to confirm the result of a short one.
    is_confirming: bool,
}

impl ProbeSchedule {
    pub(super) fn new(now: Instant) -> Self {
        Self { next_probe: now, pause: PROBE_BACKOFF.first, unsent: 0, is_confirming: false }
    }

    pub(super) fn is_due(&self, now: Instant) -> bool {
        now >= self.next_probe
    }

    /// Whether the next probe has to confirm the result of a short one.
    pub(super) fn is_confirming(&self) -> bool {
        self.is_confirming
    }

    /// Whether so many probes had too little to send that layers are raised without one.
    pub(super) fn needs_trial(&self) -> bool {
        self.unsent >= UNSENT_MAX
    }

    /// Schedules a longer probe at once.
    pub(super) fn repeat_longer(&mut self) {
        self.is_confirming = true;
    }

    /// Shortens the next pause, because the path is changing.
    pub(super) fn reset_pause(&mut self) {
        self.pause = PROBE_BACKOFF.first;
    }

    /// Sets the time of the next probe after the result of the last one.
    pub(super) fn record_result(&mut self, result: ProbeResult, now: Instant) {
        self.is_confirming = false;
        match result {
            ProbeResult::Carried(_) => *self = Self::new(now),
            ProbeResult::Exceeded(_) | ProbeResult::Dropped(_) => {
                self.next_probe = now + self.pause;
                self.unsent = 0;
                self.pause = PROBE_BACKOFF.next(self.pause);
            }
            ProbeResult::NotSent(_) => {
                self.next_probe = now + if self.needs_trial() { TRIAL_PAUSE } else { RETRY_PAUSE };
                self.unsent = self.unsent.saturating_add(1);
            }
        }
    }

    /// Delays the next probe after congestion.
    pub(super) fn record_congestion(&mut self, now: Instant) {
        self.is_confirming = false;
        self.next_probe = self.next_probe.max(now + PROBE_CALM);
    }
}
