//! Times and bit rates of probes: they pause after congestion, and longer after increases that the path did not carry.

use super::probe::ProbeResult;
use std::time::{Duration, Instant};

/// A probe exceeds the needed bit rate by this factor, because bit rates vary.
pub(super) const PROBE_MARGIN: f64 = 1.08;
/// Factor by which probes may exceed the estimate.
const PROBE_GROWTH: f64 = 2.0;
/// First and longest pause after a probe that the path did not carry; it doubles. A failed probe delays packets by less
/// than 100 ms.
const PROBE_PAUSE: Duration = Duration::from_secs(1);
const PROBE_PAUSE_MAX: Duration = Duration::from_secs(4);
/// Pause after congestion before the next probe.
pub(super) const PROBE_CALM: Duration = Duration::from_secs(2);
/// Pause after an increase without a probe, because too little could be sent: the higher layer is the probe.
const TRIAL_PAUSE: Duration = Duration::from_secs(10);

/// Congestion within this time after an increase is caused by it.
const STEP_TIME: Duration = Duration::from_secs(10);
/// First and longest pause before the next increase after such a failure. Each failure quadruples the pause.
const STEP_PAUSE: Duration = Duration::from_secs(30);
const STEP_PAUSE_MAX: Duration = Duration::from_secs(300);
/// Share of the failed bandwidth above which an increase repeats the failure. During the pause such an increase needs a
/// probe that exceeds the failed bandwidth by the second factor: the path has changed.
const STEP_REPEATED: f64 = 0.8;
const STEP_CHANGED: f64 = 1.4;

/// An increase that the path did not carry.
#[derive(Clone, Copy, Debug)]
struct FailedStep {
    /// Bandwidth that the path had.
    bandwidth: f64,
    /// Number of such increases since the path last changed.
    count: u32,
    until: Instant,
}

/// Schedule of the probes of one path.
#[derive(Debug)]
pub(super) struct ProbeSchedule {
    next_probe: Instant,
    /// Pause after the next probe that the path does not carry.
    pause: Duration,
    /// Time of the last increase of the estimate by a probe.
    raised_at: Option<Instant>,
    failed_step: Option<FailedStep>,
    /// Whether the next probe has to confirm the result of a short one.
    is_confirming: bool,
}

impl ProbeSchedule {
    pub(super) fn new(now: Instant) -> Self {
        Self { next_probe: now, pause: PROBE_PAUSE, raised_at: None, failed_step: None, is_confirming: false }
    }

    /// Returns the bit rate of a probe that is due, to increase the estimate to `next`, or to `all` if there is no reason
    /// for a smaller one.
    pub(super) fn next_target(&self, estimate: f64, next: f64, all: Option<f64>, now: Instant) -> Option<f64> {
        if now < self.next_probe {
            return None;
        }
        let mut least = next * PROBE_MARGIN;
        let is_repeated = |step: &FailedStep| now < step.until && least > step.bandwidth * STEP_REPEATED;
        if let Some(step) = self.failed_step.filter(is_repeated) {
            least = step.bandwidth * STEP_CHANGED;
        }
        Some(all.map_or(least, |all| (all * PROBE_MARGIN).min(estimate * PROBE_GROWTH).max(least)))
    }

    /// Returns the number of increases that the path did not carry.
    pub(super) fn failures(&self) -> usize {
        self.failed_step.map_or(0, |step| step.count as usize)
    }

    /// Returns the length of the next probe as a step; 0 is the shortest.
    pub(super) fn probe_length(&self) -> usize {
        self.failures().max(self.is_confirming.into())
    }

    /// Has a longer probe follow at once.
    pub(super) fn repeat_longer(&mut self) {
        self.is_confirming = true;
    }

    /// Sets the time of the next probe after the result of the last one.
    pub(super) fn record_result(&mut self, result: ProbeResult, now: Instant) {
        self.is_confirming = false;
        match result {
            ProbeResult::Carried(_) => (self.next_probe, self.pause) = (now, PROBE_PAUSE),
            ProbeResult::Exceeded(_) => {
                self.next_probe = now + self.pause;
                self.pause = (self.pause * 2).min(PROBE_PAUSE_MAX);
            }
            ProbeResult::NotSent(_) => self.next_probe = now + TRIAL_PAUSE,
        }
    }

    /// Records an increase of the estimate.
    pub(super) fn record_increase(&mut self, now: Instant) {
        self.raised_at = Some(now);
    }

    /// Whether the estimate was increased so recently that the increase would be the cause of congestion.
    pub(super) fn is_raised(&self, now: Instant) -> bool {
        self.raised_at.is_some_and(|at| now.saturating_duration_since(at) < STEP_TIME)
    }

    /// Records that the path carries only `bandwidth`. A recent increase has failed.
    pub(super) fn record_reduction(&mut self, bandwidth: f64, now: Instant) {
        if self.raised_at.take_if(|at| now.saturating_duration_since(*at) < STEP_TIME).is_some() {
            let count = self.failed_step.map_or(1, |step| step.count + 1);
            let pause = STEP_PAUSE.saturating_mul(4_u32.saturating_pow(count - 1)).min(STEP_PAUSE_MAX);
            self.failed_step = Some(FailedStep { bandwidth, count, until: now + pause });
        }
    }

    /// Delays the next probe after congestion.
    pub(super) fn record_congestion(&mut self, now: Instant) {
        self.next_probe = self.next_probe.max(now + PROBE_CALM);
    }

    /// Forgets a failed increase once the path has carried more for some time. `allocated` is the bit rate being sent.
    pub(super) fn confirm_increase(&mut self, allocated: f64, now: Instant) {
        let is_stable = self.raised_at.is_some_and(|at| now.saturating_duration_since(at) > STEP_TIME);
        if is_stable && self.failed_step.is_some_and(|step| allocated > step.bandwidth * STEP_CHANGED) {
            self.failed_step = None;
        }
    }
}
