//! Limits how often each packet is retransmitted.

use std::time::{Duration, Instant};

/// Packets tracked at once, by the low bits of their index. After a collision only the peer's retransmission budget
/// limits the older packet.
const PLACES: usize = 64;
/// Retransmissions of one packet (Chromium requests one 10 times).
const RESENDS_MAX: u8 = 8;
/// Shortest interval between two retransmissions of one packet.
const INTERVAL_MIN: Duration = Duration::from_millis(15);

/// Retransmissions by packet. Allocates nothing until the first NACK.
#[derive(Debug, Default)]
pub(super) struct RetransmissionLimiter {
    places: Option<Box<[Retransmission; PLACES]>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Retransmission {
    /// Low half of the output index.
    number: u32,
    count: u8,
    at: Option<Instant>,
}

impl RetransmissionLimiter {
    /// Whether the packet with index `output` may be retransmitted now.
    pub(super) fn allows(&self, output: u64, rtt: Duration, now: Instant) -> bool {
        let Some(places) = &self.places else { return true };
        let place = places[output as usize % PLACES];
        let Some(at) = place.at else { return true };
        if place.number != output as u32 {
            return true;
        }
        place.count < RESENDS_MAX && now.saturating_duration_since(at) >= (rtt.mul_f64(0.9)).max(INTERVAL_MIN)
    }

    /// Records a retransmission of the packet with index `output`.
    pub(super) fn sent(&mut self, output: u64, now: Instant) {
        let places = self.places.get_or_insert_with(|| Box::new([Retransmission::default(); PLACES]));
        let place = &mut places[output as usize % PLACES];
        let count = if place.at.is_some() && place.number == output as u32 { place.count } else { 0 };
        *place = Retransmission { number: output as u32, count: count.saturating_add(1), at: Some(now) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packet_is_retransmitted_once_per_round_trip_and_at_most_eight_times() {
        let start = crate::downtrack::testing::start();
        let rtt = Duration::from_millis(100);
        let mut limiter = RetransmissionLimiter::default();
        let mut answers = 0;
        for tick in 0..2000 {
            let now = start + Duration::from_millis(tick);
            if limiter.allows(500, rtt, now) {
                limiter.sent(500, now);
                answers += 1;
                assert_eq!((tick - 90 * (answers - 1)) % 90, 0);
            }
        }

        assert_eq!(answers, 8);
        assert!(limiter.allows(501, rtt, start));
    }
}
