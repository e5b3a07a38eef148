//! Exponential backoff. It only computes pauses, so that state machines and tasks can share it.

use std::time::Duration;

/// Pauses that double up to a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// The first pause.
    pub first: Duration,
    /// The longest pause.
    pub max: Duration,
}

impl Backoff {
    /// From the first and the longest pause in milliseconds.
    #[must_use]
    pub const fn from_millis(first: u64, max: u64) -> Self {
        Self { first: Duration::from_millis(first), max: Duration::from_millis(max) }
    }

    /// From the first and the longest pause in seconds.
    #[must_use]
    pub const fn from_secs(first: u64, max: u64) -> Self {
        Self::from_millis(first * 1_000, max * 1_000)
    }

    /// The pause after this number of failures in a row; zero without any.
    #[must_use]
    pub fn pause(self, failures: u32) -> Duration {
        let factor = failures.checked_sub(1).map_or(0, |doublings| 2_u32.saturating_pow(doublings));
        self.first.saturating_mul(factor).min(self.max)
    }

    /// The pause that follows `previous`.
    #[must_use]
    pub fn next(self, previous: Duration) -> Duration {
        previous.saturating_mul(2).min(self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_limit() {
        let backoff = Backoff::from_secs(2, 9);
        assert_eq!(
            [0, 1, 2, 3, 4, 33, u32::MAX].map(|failures| backoff.pause(failures).as_secs()),
            [0, 2, 4, 8, 9, 9, 9]
        );
        assert_eq!([backoff.first, Duration::MAX].map(|pause| backoff.next(pause).as_secs()), [4, 9]);
    }
}
