//! Detection of lost packets. After a loss, video cannot be decoded until the next key frame.

use std::time::Duration;

/// Time after which a missing packet is lost. The media worker requests retransmissions within a few round trips.
const LOST_AFTER: Duration = Duration::from_millis(500);
/// A greater distance between sequence numbers means that the numbering has begun anew.
const REORDERED_MAX: u16 = 1_000;

/// Missing packets of one track.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LossDetector {
    /// The expected sequence number.
    next: Option<u16>,
    /// Number of missing packets.
    missing: u16,
    /// When the first of them was missed.
    since: Duration,
}

impl LossDetector {
    /// Takes a sequence number. Numbers that it skips are missing, and a late packet fills one of these gaps.
    pub(crate) fn on_packet(&mut self, sequence: u16, at: Duration) {
        let Some(next) = self.next else {
            self.next = Some(sequence.wrapping_add(1));
            return;
        };

        let ahead = sequence.wrapping_sub(next);
        if ahead < REORDERED_MAX {
            if ahead > 0 && self.missing == 0 {
                self.since = at;
            }
            self.missing = self.missing.saturating_add(ahead);
            self.next = Some(sequence.wrapping_add(1));
        } else if next.wrapping_sub(sequence) <= REORDERED_MAX {
            self.missing = self.missing.saturating_sub(1);
        } else {
            *self = Self { next: Some(sequence.wrapping_add(1)), ..Self::default() };
        }
    }

    /// Whether packets were lost since the last call that returned true.
    pub(crate) fn take_loss(&mut self, now: Duration) -> bool {
        let is_lost = self.missing > 0 && now.saturating_sub(self.since) >= LOST_AFTER;
        if is_lost {
            self.missing = 0;
        }
        is_lost
    }
}

#[cfg(test)]
mod tests {
    use crate::recorder::loss::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn only_packets_that_never_arrive_are_lost_and_reported_once() {
        let mut loss = LossDetector::default();
        for (sequence, at) in [(65_534, 0), (1, 10), (65_535, 20), (0, 30)] {
            loss.on_packet(sequence, at * MS);
        }
        assert!(!loss.take_loss(10_000 * MS));
        loss.on_packet(3, 10_000 * MS);
        assert!(!loss.take_loss(10_400 * MS));
        assert!(loss.take_loss(10_500 * MS));
        assert!(!loss.take_loss(20_000 * MS));
    }

    #[test]
    fn jump_in_sequence_numbers_is_no_loss() {
        let mut loss = LossDetector::default();
        loss.on_packet(10, MS);
        loss.on_packet(30_000, 2 * MS);
        loss.on_packet(30_001, 3 * MS);
        assert!(!loss.take_loss(9_000 * MS));
    }
}
