//! Missing packets of one stream and the schedule of their NACKs.

use crate::codec::Kind;
use crate::packet::sequence;
use std::collections::VecDeque;
use std::ops::Range;

/// Missing packets tracked per stream; beyond this the oldest count as lost.
pub(super) const MISSING_MAX: usize = 512;
/// NACKs for one packet before it counts as lost.
const NACKS_MAX: u8 = 10;
/// A packet further than this behind the highest sequence number counts as lost. Audio of 20 ms packets is played after
/// 200 ms at the latest.
const VIDEO_AGE_MAX: u64 = 900;
const AUDIO_AGE_MAX: u64 = 10;
/// Delay of the first NACK in microseconds, for reordered packets.
const REORDER_GRACE_US: i64 = 8_000;
/// Shortest and longest interval between NACKs for one packet, in microseconds.
const REPEAT_US: Range<i64> = 20_000..400_000;
/// Times that the shortest interval doubles for video. A key frame queues on a thin line for far longer than the usual round
/// trip, and each NACK meanwhile adds a copy to that queue. Audio packets are small, and useless if they come late.
const VIDEO_DOUBLINGS_MAX: u8 = 2;
/// Round-trip time assumed until one is measured, in microseconds.
const RTT_DEFAULT_US: i64 = 100_000;

#[derive(Clone, Copy, Debug)]
struct Entry {
    sequence: u64,
    due_us: i64,
    tries: u8,
    requested_us: i64,
}

/// Result of one round of NACKs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct NackRound {
    /// Sequence numbers to request now.
    pub(super) requested: usize,
    /// Packets that now count as lost.
    pub(super) lost: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Missing {
    /// In ascending order of sequence numbers.
    entries: VecDeque<Entry>,
    /// Lower bound of the next NACK's time.
    earliest_us: Option<i64>,
}

impl Missing {
    pub(super) fn clear(&mut self) {
        self.entries.clear();
        self.earliest_us = None;
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) const fn due_us(&self) -> Option<i64> {
        self.earliest_us
    }

    /// Tracks a new gap, whose numbers must be above all tracked ones. Returns how many old packets now count as lost.
    pub(super) fn add(&mut self, at_us: i64, gap: Range<u64>) -> usize {
        let mut lost = 0;
        for sequence in gap {
            if self.entries.len() == MISSING_MAX {
                self.entries.pop_front();
                lost += 1;
            }
            let due_us = at_us + REORDER_GRACE_US;
            self.entries.push_back(Entry { sequence, due_us, tries: 0, requested_us: 0 });
            self.earliest_us = Some(self.earliest_us.map_or(due_us, |earliest| earliest.min(due_us)));
        }

        lost
    }

    /// Removes a packet that has arrived. Returns the round-trip time if the packet was requested exactly once.
    pub(super) fn arrived(&mut self, at_us: i64, sequence: u64) -> Option<i64> {
        let index = self.entries.binary_search_by_key(&sequence, |entry| entry.sequence).ok()?;
        let entry = self.entries.remove(index)?;
        if self.entries.is_empty() {
            self.earliest_us = None;
        }
        (entry.tries == 1).then_some(at_us - entry.requested_us)
    }

    /// Appends at most `limit` due numbers to `out` and removes packets that count as lost.
    pub(super) fn take_due(
        &mut self,
        at_us: i64,
        rtt_us: Option<i64>,
        kind: Kind,
        highest: u64,
        limit: usize,
        out: &mut Vec<u16>,
    ) -> NackRound {
        let mut result = NackRound::default();
        if self.earliest_us.is_none_or(|earliest| earliest > at_us) {
            return result;
        }

        let repeat_us = (rtt_us.unwrap_or(RTT_DEFAULT_US) * 3 / 2).clamp(REPEAT_US.start, REPEAT_US.end);
        let (age_max, doublings_max) = match kind {
            Kind::Audio => (AUDIO_AGE_MAX, 0),
            Kind::Video => (VIDEO_AGE_MAX, VIDEO_DOUBLINGS_MAX),
        };
        let before = self.entries.len();

        self.entries
            .retain(|entry| entry.due_us > at_us || (entry.tries < NACKS_MAX && entry.sequence + age_max >= highest));
        result.lost = before - self.entries.len();
        self.earliest_us = None;

        for entry in &mut self.entries {
            if entry.due_us <= at_us && result.requested < limit {
                entry.requested_us = at_us;
                entry.due_us = at_us + repeat_us.max(REPEAT_US.start << entry.tries.min(doublings_max));
                entry.tries += 1;
                out.push(sequence::low(entry.sequence));
                result.requested += 1;
            }
            self.earliest_us = Some(self.earliest_us.map_or(entry.due_us, |earliest| earliest.min(entry.due_us)));
        }

        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn due(missing: &mut Missing, at_us: i64, highest: u64) -> (Vec<u16>, usize) {
        let mut out = Vec::new();
        let result = missing.take_due(at_us, Some(40_000), Kind::Video, highest, 1000, &mut out);
        assert_eq!(result.requested, out.len());
        (out, result.lost)
    }

    #[test]
    fn first_nack_waits_for_reordering_and_the_next_for_the_rtt() {
        let mut missing = Missing::default();
        missing.add(0, 100..102);
        assert_eq!(due(&mut missing, 7_999, 102), (vec![], 0));
        assert_eq!(due(&mut missing, 8_000, 102), (vec![100, 101], 0));
        assert_eq!(missing.due_us(), Some(68_000));
        assert_eq!(due(&mut missing, 67_999, 102), (vec![], 0));
        assert_eq!(due(&mut missing, 68_000, 102), (vec![100, 101], 0));
    }

    /// Returns the times of the NACKs for one packet on a path with a round trip of 1 ms, and the packets still missing.
    fn nack_times_ms(kind: Kind, until_ms: i64) -> (Vec<i64>, usize) {
        let mut missing = Missing::default();
        let mut times_ms = Vec::new();
        missing.add(0, 100..101);
        for at_ms in 0..until_ms {
            let round = missing.take_due(at_ms * 1_000, Some(1_000), kind, 101, 10, &mut Vec::new());
            times_ms.extend((round.requested > 0).then_some(at_ms));
        }
        (times_ms, missing.len())
    }

    #[test]
    fn video_nacks_on_a_short_path_outlast_a_queue_of_half_a_second() {
        let (times_ms, still_missing) = nack_times_ms(Kind::Video, 500);
        assert_eq!(times_ms, [8, 28, 68, 148, 228, 308, 388, 468]);
        assert_eq!(still_missing, 1, "a packet that counts as lost causes a key frame");
    }

    #[test]
    fn audio_nacks_on_a_short_path_do_not_slow_down() {
        assert_eq!(nack_times_ms(Kind::Audio, 100).0, [8, 28, 48, 68, 88]);
    }

    #[test]
    fn rtt_is_measured_only_with_packets_requested_once() {
        let mut missing = Missing::default();
        missing.add(0, 100..103);
        assert_eq!(missing.arrived(1_000, 100), None);
        due(&mut missing, 8_000, 103);
        assert_eq!(missing.arrived(38_000, 101), Some(30_000));
        due(&mut missing, 68_000, 103);
        assert_eq!(missing.arrived(90_000, 102), None);
        assert_eq!(missing.due_us(), None);
    }

    #[test]
    fn missing_packet_is_lost_after_ten_nacks_or_if_too_old() {
        let mut missing = Missing::default();
        missing.add(0, 100..101);
        let mut requested = 0;
        let mut lost = 0;
        for step in 1..40 {
            let (out, gone) = due(&mut missing, step * 60_000, 101);
            requested += out.len();
            lost += gone;
        }

        assert_eq!((requested, lost, missing.len()), (10, 1, 0));
        missing.add(0, 200..201);
        assert_eq!(due(&mut missing, 8_000, 1101), (vec![], 1));
    }

    #[test]
    fn tracked_missing_packets_are_limited() {
        let mut missing = Missing::default();
        assert_eq!(missing.add(0, 0..600), 600 - MISSING_MAX);
        assert_eq!(missing.len(), MISSING_MAX);
    }
}
