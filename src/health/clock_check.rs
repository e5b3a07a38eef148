//! Comparison of this node's clock with those of its probers. Pure.

use starling_cluster::limits::CLOCK_SKEW_MS_MAX;
use starling_runtime::clock::{Calendar, millis};

/// The limit is that of new links. From twice this difference on, a node refuses fresh tokens.
pub(super) fn agree(one_ms: i64, other_ms: i64) -> bool {
    one_ms.abs_diff(other_ms) <= CLOCK_SKEW_MS_MAX
}

#[derive(Debug, Default)]
pub(super) struct ClockCheck {
    /// This node's time when all probers last agreed with it.
    agreed: Option<Calendar>,
    /// A prober of the last round has another time.
    pub(super) is_disputed: bool,
    pub(super) is_wrong: bool,
}

impl ClockCheck {
    /// The clock is wrong if a majority agrees on another time. Between two nodes, it is the clock that has jumped.
    pub(super) fn compare(&mut self, others_ms: &[i64], own: Calendar) {
        let differing = || others_ms.iter().filter(|other| !agree(**other, own.unix_ms));
        let votes = |time: &i64| differing().filter(|other| agree(**other, *time)).count();
        let without_jump = self.agreed.map(|it| it.unix_ms + millis(own.at.saturating_duration_since(it.at)));
        self.is_disputed = differing().next().is_some();
        self.is_wrong = match others_ms {
            [other] => self.is_disputed && (self.is_wrong || without_jump.is_some_and(|time| agree(time, *other))),
            _ => differing().any(|time| votes(time) * 2 > others_ms.len() + 1),
        };

        if !self.is_disputed && !others_ms.is_empty() {
            self.agreed = Some(own);
        }
    }
}
