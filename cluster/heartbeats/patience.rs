//! The deadline for one host. It grows after each silence that the host has survived, whether or not that caused a takeover.

use crate::{CONFIRMING_PROBES, OVERDUE, PROBE_INTERVAL, TIMEOUT_MAX, TIMEOUT_MIN};
use std::time::{Duration, Instant};

/// Most unanswered probes before a watcher reports a host.
const PROBES_MAX: u32 = probes_within(TIMEOUT_MAX);
/// The number of probes halves after this time without a long silence.
const HALF_LIFE: Duration = Duration::from_secs(120);

/// Unanswered probes before a report, with which the whole deadline is `timeout`.
pub(crate) const fn probes_within(timeout: Duration) -> u32 {
    let intervals = timeout.as_millis().div_ceil(PROBE_INTERVAL.as_millis()) as u32;
    intervals.saturating_sub(OVERDUE + CONFIRMING_PROBES)
}

const _: () = assert!(probes_within(TIMEOUT_MIN) > 0);

/// The raised number of probes, and the time at which it was raised.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Patience(Option<(u32, Instant)>);

impl Patience {
    /// Unanswered probes that the host's earlier silences justify.
    pub(crate) fn probes(self, now: Instant) -> u32 {
        let raised = self.0.and_then(|(probes, at)| {
            probes.checked_shr(u32::try_from(now.saturating_duration_since(at).as_secs() / HALF_LIFE.as_secs()).ok()?)
        });
        raised.unwrap_or_default()
    }

    /// The host has answered after this many probes: the whole deadline becomes at least twice that silence.
    pub(crate) fn silence_ended(&mut self, unanswered: u32, now: Instant) {
        let deadline = 2 * (OVERDUE + unanswered.min(PROBES_MAX));
        let probes = deadline.saturating_sub(OVERDUE + CONFIRMING_PROBES).min(PROBES_MAX);
        if probes >= self.probes(now) {
            self.0 = Some((probes, now));
        }
    }
}
