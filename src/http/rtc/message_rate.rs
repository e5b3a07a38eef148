//! Limit on the signalling messages of one session: a token bucket that gets the time from its caller.

use std::time::Instant;

/// Size of a burst in seconds' worth of messages: joining a large room or changing the layout needs many at once.
const BURST_SECONDS: f64 = 10.0;

/// Token bucket of one session.
#[derive(Debug)]
pub(super) struct MessageRate {
    per_second: f64,
    tokens: f64,
    filled_at: Instant,
}

/// The session sends too many messages.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
#[error("more than {per_second} signalling messages per second")]
pub(super) struct RateError {
    per_second: f64,
}

impl MessageRate {
    /// Creates a full bucket; 0 messages per second = no limit.
    pub(super) fn new(per_second: u32, now: Instant) -> Self {
        let per_second = f64::from(per_second);
        Self { per_second, tokens: per_second * BURST_SECONDS, filled_at: now }
    }

    /// Takes the token for one message.
    pub(super) fn take(&mut self, now: Instant) -> Result<(), RateError> {
        if self.per_second <= 0.0 {
            return Ok(());
        }

        let elapsed = now.saturating_duration_since(self.filled_at).as_secs_f64();
        self.filled_at = now;
        self.tokens = (self.tokens + elapsed * self.per_second).min(self.per_second * BURST_SECONDS);
        if self.tokens < 1.0 {
            return Err(RateError { per_second: self.per_second });
        }

        self.tokens -= 1.0;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "any instant is a start")]

    use super::*;
    use std::time::Duration;

    #[test]
    fn burst_is_accepted_and_then_limited_to_the_rate() {
        let start = Instant::now();
        let mut rate = MessageRate::new(10, start);
        assert_eq!((0..200).flat_map(|_| rate.take(start)).count(), 100);
        assert_eq!(rate.take(start).unwrap_err().to_string(), "more than 10 signalling messages per second");
        let later = start + Duration::from_secs(1);
        assert_eq!((0..200).flat_map(|_| rate.take(later)).count(), 10);
    }

    #[test]
    fn zero_means_no_limit() {
        let start = Instant::now();
        let mut rate = MessageRate::new(0, start);
        assert!((0..10_000).all(|_| rate.take(start).is_ok()));
    }
}
