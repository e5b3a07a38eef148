//! The time of day for decisions that cannot be undone. A large jump of the system's clock counts only once it has lasted. Pure.

use crate::clock::Calendar;
use std::time::Duration;

/// Largest jump that counts at once.
const JUMP_MAX_MS: u64 = 24 * 3_600_000;
/// Time after which a larger jump counts: the machine was off or suspended, or its clock has been corrected.
const JUMP_PROBATION: Duration = Duration::from_secs(3_600);

/// The times that may be the present, milliseconds since the epoch. They differ only after a jump.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeBounds {
    /// The time by which things expire.
    pub earliest_ms: i64,
    /// The time with which new things are dated, so that they do not expire early.
    pub latest_ms: i64,
}

/// The last reading that counted, and a jump since then.
#[derive(Clone, Copy, Debug)]
pub struct SteadyClock {
    trusted: Calendar,
    jump: Option<Calendar>,
}

impl SteadyClock {
    /// `trusted` is the present time, or the last one that an earlier process has stored.
    #[must_use]
    pub fn new(trusted: Calendar) -> Self {
        Self { trusted, jump: None }
    }

    /// Takes a reading of the system's clock.
    pub fn read(&mut self, now: Calendar) -> TimeBounds {
        let continues = |earlier: &Calendar| earlier.unix_ms(now.at).abs_diff(now.unix_ms) <= JUMP_MAX_MS;
        let jump = self.jump.filter(continues).unwrap_or(now);
        if continues(&self.trusted) || now.at >= jump.at + JUMP_PROBATION {
            *self = Self::new(now);
        } else {
            self.jump = Some(jump);
        }

        let expected_ms = self.trusted.unix_ms(now.at);
        TimeBounds { earliest_ms: expected_ms.min(now.unix_ms), latest_ms: expected_ms.max(now.unix_ms) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: i64 = 24 * 3_600_000;

    /// The bounds in days, for readings that each have their minute and the day that the system's clock shows.
    fn bounds<const N: usize>(readings: [(u64, i64); N]) -> [(i64, i64); N] {
        let start = crate::clock::now();
        let mut clock = SteadyClock::new(Calendar { at: start, unix_ms: 500 * DAY_MS });
        readings.map(|(minute, day)| {
            let bounds = clock.read(Calendar { at: start + Duration::from_secs(60 * minute), unix_ms: day * DAY_MS });
            (bounds.earliest_ms / DAY_MS, bounds.latest_ms / DAY_MS)
        })
    }

    #[test]
    fn short_jump_neither_expires_nor_backdates_anything() {
        assert_eq!(bounds([(1, 700), (2, 300), (3, 500)]), [(500, 700), (300, 500), (500, 500)]);
    }

    #[test]
    fn jump_counts_once_it_has_lasted_an_hour() {
        assert_eq!(bounds([(0, 700), (59, 700), (60, 700)]), [(500, 700), (500, 700), (700, 700)]);
        assert_eq!(bounds([(0, 700), (59, 900), (61, 900)]), [(500, 700), (500, 900), (500, 900)]);
    }
}
