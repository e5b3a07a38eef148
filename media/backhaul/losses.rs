//! The packets that the receiving end of a backhaul misses, and the times at which it requests them.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Packets that can be missing at once. Beyond the limit the oldest are given up.
const MISSING_MAX: usize = 4_096;
/// Time after which a packet is of no use: Chromium requests a key frame then.
const REPAIR_TIME: Duration = Duration::from_secs(1);
/// Requests come in pairs with this distance. On a long path, a lost request or repetition would cost another round trip.
const PAIR_DISTANCE: Duration = Duration::from_millis(10);
/// Time that a repetition may take beyond the round trip.
const ANSWER_SLACK: Duration = Duration::from_millis(20);
/// Datagrams over which the share of lost ones is averaged.
const LOSS_DATAGRAMS: f64 = 500.0;

#[derive(Clone, Copy, Debug)]
struct Missing {
    number: u64,
    since: Instant,
    request_at: Instant,
    is_pair_open: bool,
}

/// The gaps in the numbers of a backhaul's packets.
#[derive(Debug, Default)]
pub(crate) struct Losses {
    next: u64,
    /// Sorted by number.
    missing: VecDeque<Missing>,
    /// Whether a gap has not been requested yet.
    pub(crate) has_new_gap: bool,
    pub(crate) repaired: u64,
    pub(crate) unrepaired: u64,
}

impl Losses {
    /// Records that all packets before `next` were sent.
    pub(crate) fn expect(&mut self, now: Instant, next: u64) {
        if next <= self.next {
            return;
        }

        let first = self.next.max(next.saturating_sub(MISSING_MAX as u64));
        let new = (first..next).map(|number| Missing { number, since: now, request_at: now, is_pair_open: false });
        self.missing.extend(new);

        let excess = self.missing.len().saturating_sub(MISSING_MAX);
        self.missing.drain(..excess);
        self.unrepaired = self.unrepaired.saturating_add(first - self.next + excess as u64);
        self.next = next;
        self.has_new_gap = true;
    }

    /// Whether a later packet is known to be sent.
    pub(crate) fn is_late(&self, number: u64) -> bool {
        number < self.next
    }

    /// Records the arrival of a packet, whose number has 48 bits. Returns `false` for one that has arrived before or was given up.
    pub(crate) fn receive(&mut self, now: Instant, number: u64, is_repeated: bool) -> bool {
        if number >= self.next {
            self.expect(now, number);
            self.next = number + 1;
        } else if let Ok(place) = self.missing.binary_search_by_key(&number, |missing| missing.number) {
            self.missing.remove(place);
        } else {
            return false;
        }

        self.repaired += u64::from(is_repeated);
        true
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.missing.is_empty()
    }

    /// Returns the numbers to request now.
    pub(crate) fn poll_requests(&mut self, now: Instant, round_trip: Duration) -> Vec<u64> {
        self.has_new_gap = false;
        let patience = REPAIR_TIME.max(round_trip * 3);
        let late = self.missing.partition_point(|missing| missing.since + patience <= now);
        self.missing.drain(..late);
        self.unrepaired = self.unrepaired.saturating_add(late as u64);

        let request = |missing: &mut Missing| {
            missing.is_pair_open = !missing.is_pair_open;
            missing.request_at = now + if missing.is_pair_open { PAIR_DISTANCE } else { round_trip + ANSWER_SLACK };
            missing.number
        };
        self.missing.iter_mut().filter(|missing| missing.request_at <= now).map(request).collect()
    }
}

/// The recent share of lost datagrams.
#[derive(Debug, Default)]
pub(crate) struct LossRate {
    /// Expected and received datagrams at the last update.
    totals: (u64, u64),
    /// Below zero after reordering.
    share: f64,
}

impl LossRate {
    pub(crate) fn update(&mut self, expected: u64, received: u64) {
        let before = std::mem::replace(&mut self.totals, (expected, received));
        let expected = (expected - before.0) as f64;
        let received = (received - before.1) as f64;
        let span = LOSS_DATAGRAMS.max(expected);
        self.share += (expected - received - self.share * expected) / span;
    }

    pub(crate) fn share(&self) -> f32 {
        self.share.clamp(0.0, 1.0) as f32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gap_is_requested_in_pairs_until_it_is_too_late() {
        let start = crate::downtrack::testing::start();
        let mut losses = Losses::default();
        assert!(losses.receive(start, 0, false) && losses.receive(start, 3, false));
        assert!(losses.receive(start, 1, true) && !losses.receive(start, 1, false));
        let mut is_requested =
            |ms: &u64| losses.poll_requests(start + Duration::from_millis(*ms), Duration::from_millis(300)) == [2];
        assert_eq!((0..2_000).filter(&mut is_requested).collect::<Vec<_>>(), [0, 10, 330, 340, 660, 670, 990]);
        assert_eq!((losses.repaired, losses.unrepaired, losses.is_empty()), (1, 1, true));
    }

    #[test]
    fn huge_gap_stays_within_the_limit() {
        let start = crate::downtrack::testing::start();
        let mut losses = Losses::default();
        losses.expect(start, 10);
        losses.expect(start, 1 << 40);
        assert_eq!((losses.missing.len(), losses.unrepaired), (MISSING_MAX, (1 << 40) - MISSING_MAX as u64));
    }
}
