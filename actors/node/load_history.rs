//! Load of this node over the last day, for the charts of the admin page. Pure.

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_cluster::member::Load;
use std::collections::VecDeque;

/// Minutes that are kept: a day, in about 35 kB.
const MINUTES_MAX: usize = 24 * 60;

/// Highest load within a minute.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadMinute {
    /// Start of the minute, seconds since the epoch.
    pub at_s: u64,
    /// Thousandths of a CPU core.
    pub cpu_millicores: u32,
    /// Outgoing kilobits per second.
    pub egress_kbps: u32,
    /// Delay of the control plane or of the media workers, milliseconds.
    pub lag_ms: u32,
    /// Participants of hosted rooms.
    pub participants: u32,
}

/// Load by minutes, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct LoadHistory(Mutex<VecDeque<LoadMinute>>);

impl LoadHistory {
    /// Adds a load that was measured at `now_s`, seconds since the epoch.
    pub(crate) fn add(&self, load: &Load, now_s: u64) {
        let mut minutes = self.0.lock();
        let at_s = now_s / 60 * 60;
        if minutes.back().is_none_or(|last| last.at_s != at_s) {
            minutes.push_back(LoadMinute { at_s, ..LoadMinute::default() });
        }
        if minutes.len() > MINUTES_MAX {
            minutes.pop_front();
        }

        if let Some(minute) = minutes.back_mut() {
            minute.cpu_millicores = minute.cpu_millicores.max(load.total_cpu_millicores());
            minute.egress_kbps = minute.egress_kbps.max(load.egress_kbps);
            minute.lag_ms = minute.lag_ms.max(load.control_lag_ms).max(load.media_lag_ms);
            minute.participants = minute.participants.max(load.participants);
        }
    }

    pub(crate) fn minutes(&self) -> Vec<LoadMinute> {
        self.0.lock().iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minute_has_its_highest_load_and_a_day_is_kept() {
        let history = LoadHistory::default();
        for (now_s, participants) in [(120, 3), (179, 1), (180, 2)] {
            history.add(&Load { participants, ..Load::default() }, now_s);
        }

        let seen: Vec<_> = history.minutes().iter().map(|minute| (minute.at_s, minute.participants)).collect();
        assert_eq!(seen, [(120, 3), (180, 2)]);
        for minute in 0..2_000 {
            history.add(&Load::default(), 1_000_000 + minute * 60);
        }
        assert_eq!(history.minutes().len(), MINUTES_MAX);
    }
}
