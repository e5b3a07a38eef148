//! Arrival times by transport-wide sequence number, reported to the publisher's congestion control (transport-wide
//! feedback).

use crate::packet::rtcp;
use crate::packet::sequence;

/// Arrival times kept; with feedback every 100 ms this covers 20,000 packets per second.
const WINDOW: usize = 2048;
/// Value of a slot whose packet has not arrived.
const NOT_RECEIVED: i64 = i64::MIN;
/// Interval of transport-wide feedback in microseconds: libwebrtc's usual one. With half of it, estimators on a line of
/// 1 Mbit/s take a key frame for lasting congestion.
const INTERVAL_US: i64 = 100_000;
/// A late packet is reported again if its number is at most this far below the next number to report.
const LATE_PACKETS_MAX: u64 = 500;

#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Arrivals {
    /// Ring indexed by the low bits of the sequence number; empty until the first packet.
    #[serde(skip)]
    times_us: Vec<i64>,
    /// Highest number received; 0 before the first packet.
    highest: u64,
    /// First number of the next feedback.
    next: u64,
    feedback_count: u8,
    media_ssrc: u32,
    #[serde(skip)]
    due_us: Option<i64>,
}

impl Arrivals {
    pub(super) const fn due_us(&self) -> Option<i64> {
        self.due_us
    }

    /// Makes pending feedback due at once.
    pub(super) const fn make_due(&mut self, at_us: i64) {
        if self.due_us.is_some() {
            self.due_us = Some(at_us);
        }
    }

    /// Records the arrival of any packet: media, retransmission or padding.
    pub(super) fn record(&mut self, at_us: i64, wire: u16, ssrc: u32) {
        if self.times_us.is_empty() {
            self.times_us = vec![NOT_RECEIVED; WINDOW];
        }

        self.media_ssrc = ssrc;
        if self.highest == 0 {
            self.highest = sequence::first(wire);
            self.next = self.highest;
        }

        let number = sequence::unwrap(self.highest, wire);
        if number + WINDOW as u64 <= self.highest {
            return;
        }

        if number >= self.highest + WINDOW as u64 {
            self.times_us.fill(NOT_RECEIVED);
            self.next = number;
            self.highest = number;
        }

        for skipped in self.highest + 1..=number {
            self.put(skipped, NOT_RECEIVED);
        }

        self.highest = self.highest.max(number);
        if self.time_us(number).is_some() {
            return;
        }

        if number < self.next {
            if number + LATE_PACKETS_MAX < self.next {
                return;
            }
            self.next = number;
        }

        self.put(number, at_us);
        self.due_us.get_or_insert(at_us + INTERVAL_US);
    }

    /// Appends one feedback packet if one is due and fits into `bytes_max`. More may be due afterwards.
    pub(super) fn write_due(&mut self, at_us: i64, sender: u32, bytes_max: usize, out: &mut Vec<u8>) {
        if self.due_us.is_none_or(|due| due > at_us) {
            return;
        }

        let oldest = (self.highest + 1).saturating_sub(WINDOW as u64);
        let mut from = self.next.max(oldest);

        // Skip a gap longer than one feedback packet can cover; missing numbers count as lost.
        if let Some(first) = (from..=self.highest).find(|number| self.time_us(*number).is_some())
            && first - from >= rtcp::FEEDBACK_STATUSES_MAX as u64
        {
            from = first;
        }

        let mut statuses = [None; rtcp::FEEDBACK_STATUSES_MAX];
        let mut count = 0;
        for (slot, number) in statuses.iter_mut().zip(from..=self.highest) {
            *slot = self.time_us(number);
            count += 1;
        }

        let written = rtcp::transport_feedback(
            out,
            sender,
            self.media_ssrc,
            sequence::low(from),
            self.feedback_count,
            statuses.get(..count).unwrap_or_default(),
            bytes_max,
        );

        if written.statuses == 0 {
            // Either the compound has too little room left and the feedback goes into the next one, or no packet has
            // arrived.
            if statuses.iter().all(Option::is_none) {
                self.next = self.highest + 1;
                self.due_us = None;
            }
            return;
        }

        self.feedback_count = self.feedback_count.wrapping_add(1);
        self.next = from + written.statuses as u64;
        if (self.next..=self.highest).all(|number| self.time_us(number).is_none()) {
            self.due_us = None;
        }
    }

    fn time_us(&self, number: u64) -> Option<i64> {
        self.times_us.get(number as usize % WINDOW).copied().filter(|time| *time != NOT_RECEIVED)
    }

    fn put(&mut self, number: u64, time_us: i64) {
        if let Some(slot) = self.times_us.get_mut(number as usize % WINDOW) {
            *slot = time_us;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::packet::rtcp::RtcpItem;

    fn feedback(arrivals: &mut Arrivals, at_us: i64) -> Vec<(u16, Option<i64>)> {
        let mut out = Vec::new();
        arrivals.write_due(at_us, 1, 1200, &mut out);
        let mut all = Vec::new();
        rtcp::visit(&out, |item| {
            if let RtcpItem::TransportFeedback(feedback) = item {
                all.extend(feedback.statuses());
            }
        })
        .unwrap();

        all
    }

    #[test]
    fn feedback_covers_received_and_missing_packets_across_the_wrap() {
        let mut arrivals = Arrivals::default();
        arrivals.record(1_000, 65_534, 9);
        arrivals.record(2_000, 0, 9);
        assert_eq!(feedback(&mut arrivals, 100_999), []);
        assert_eq!(feedback(&mut arrivals, 101_000), [(65_534, Some(1_000)), (65_535, None), (0, Some(2_000))]);
        assert_eq!(arrivals.due_us(), None);
        arrivals.record(110_000, 2, 9);
        assert_eq!(feedback(&mut arrivals, 210_000), [(1, None), (2, Some(110_000))]);
    }

    #[test]
    fn late_packet_is_reported_in_the_next_feedback() {
        let mut arrivals = Arrivals::default();
        arrivals.record(0, 10, 9);
        arrivals.record(1_000, 12, 9);
        feedback(&mut arrivals, 100_000);
        arrivals.record(110_000, 11, 9);
        assert_eq!(feedback(&mut arrivals, 210_000), [(11, Some(110_000)), (12, Some(1_000))]);
    }

    #[test]
    fn jump_beyond_the_window_restarts_feedback() {
        let mut arrivals = Arrivals::default();
        arrivals.record(0, 10, 9);
        arrivals.record(1_000, 5_000, 9);
        assert_eq!(feedback(&mut arrivals, 101_000), [(5_000, Some(1_000))]);
    }

    #[test]
    fn feedback_is_split_into_several_packets() {
        let mut arrivals = Arrivals::default();
        for index in 0..1500u16 {
            arrivals.record(i64::from(index) * 10, index, 9);
        }

        let mut named = 0;
        let mut rounds = 0;
        while arrivals.due_us().is_some() {
            named += feedback(&mut arrivals, 100_000).len();
            rounds += 1;
            assert!(rounds < 5);
        }

        assert_eq!(named, 1500);
        assert!(rounds >= 2);
    }
}
