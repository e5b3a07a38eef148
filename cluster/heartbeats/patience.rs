//! The deadline for one host. It grows after each silence that the host has survived, whether or not that caused a takeover.

use crate::{CONFIRMING_PROBES, OVERDUE};
use std::time::{Duration, Instant};

/// Unanswered probes before a watcher reports a host that has been punctual. The whole deadline is then 300 ms.
const PROBES_MIN: u32 = 5;
/// Most such probes, for a deadline of 2 s. After that time, signal nodes report the silence of the host's links.
const PROBES_MAX: u32 = 73;
/// The number of probes halves after this time without a long silence.
const HALF_LIFE: Duration = Duration::from_secs(120);

/// The raised number of probes, and the time at which it was raised.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Patience(Option<(u32, Instant)>);

impl Patience {
    /// Unanswered probes after which a watcher reports the host.
    pub(crate) fn probes(self, now: Instant) -> u32 {
        let raised = self.0.and_then(|(probes, at)| {
            probes.checked_shr(u32::try_from(now.saturating_duration_since(at).as_secs() / HALF_LIFE.as_secs()).ok()?)
        });
        raised.unwrap_or_default().max(PROBES_MIN)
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
