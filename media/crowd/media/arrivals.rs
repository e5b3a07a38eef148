//! Arrival times by transport-wide sequence number, and the feedback with which the server estimates the bandwidth.

use starling_media::packet::rtcp;

/// Longest transport-wide feedback in bytes.
const FEEDBACK_BYTES_MAX: usize = 1_000;
/// Bytes that IPv4 and UDP add on the line.
const UDP_OVERHEAD_BYTES: usize = 28;
/// Longest wait in the queue of a simulated line, microseconds, as in `make quality`.
const QUEUE_US: i64 = 300_000;
/// Unreported packets at most. A number further away starts a new sequence, as after a change of the server.
const WINDOW: u16 = 1_000;

#[derive(Debug, Default)]
pub(super) struct Arrivals {
    /// Bandwidth of a simulated line, and the time at which it has delivered all packets.
    line_bps: Option<u32>,
    line_free_us: i64,
    /// Transport-wide number of the first entry of `times_us`.
    first: Option<u16>,
    /// Unreported arrival times; `None` for lost packets.
    times_us: Vec<Option<i64>>,
    feedback_count: u8,
}

impl Arrivals {
    pub(super) fn new(line_bps: Option<u32>) -> Self {
        Self { line_bps, ..Self::default() }
    }

    /// Whether the server numbers its packets.
    pub(super) fn is_used(&self) -> bool {
        self.first.is_some()
    }

    /// Returns the time at which a packet leaves the line, or `None` if the line's queue is full.
    pub(super) fn pass_line(&mut self, bytes: usize, at_us: i64) -> Option<i64> {
        let Some(bps) = self.line_bps else { return Some(at_us) };
        if self.line_free_us > at_us + QUEUE_US {
            return None;
        }
        self.line_free_us =
            self.line_free_us.max(at_us) + (bytes + UDP_OVERHEAD_BYTES) as i64 * 8_000_000 / i64::from(bps);
        Some(self.line_free_us)
    }

    pub(super) fn record(&mut self, number: u16, at_us: i64) {
        let mut offset = number.wrapping_sub(*self.first.get_or_insert(number)).cast_signed();
        if offset.unsigned_abs() >= WINDOW {
            self.times_us.clear();
            self.first = Some(number);
            offset = 0;
        }

        let Ok(offset) = usize::try_from(offset) else { return };
        if self.times_us.len() <= offset {
            self.times_us.resize(offset + 1, None);
        }
        self.times_us[offset] = Some(at_us);
    }

    /// Appends feedback about the packets that have left the line. `media_ssrc` is that of any received stream.
    pub(super) fn write(&mut self, sender_ssrc: u32, media_ssrc: u32, now_us: i64, out: &mut Vec<u8>) {
        let last = self.times_us.iter().rposition(|arrival| arrival.is_some_and(|at_us| at_us <= now_us));
        let (Some(last), Some(first)) = (last, self.first) else { return };
        let written = rtcp::transport_feedback(
            out,
            sender_ssrc,
            media_ssrc,
            first,
            self.feedback_count,
            &self.times_us[..=last],
            FEEDBACK_BYTES_MAX,
        );

        self.times_us.drain(..written.statuses);
        self.first = Some(first.wrapping_add(written.statuses as u16));
        self.feedback_count = self.feedback_count.wrapping_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reported(arrivals: &mut Arrivals, now_us: i64) -> Vec<(u16, Option<i64>)> {
        let mut packet = Vec::new();
        let mut statuses = Vec::new();
        arrivals.write(1, 2, now_us, &mut packet);

        let read = rtcp::visit(&packet, |item| {
            if let rtcp::RtcpItem::TransportFeedback(feedback) = item {
                statuses.extend(feedback.statuses());
            }
        });
        read.expect("valid RTCP");

        statuses
    }

    #[test]
    fn burst_is_reported_at_the_rate_of_the_line() {
        let mut arrivals = Arrivals::new(Some(250_000));
        for number in [65_534, 65_535, 1] {
            let at_us = arrivals.pass_line(1_250 - UDP_OVERHEAD_BYTES, 0).unwrap();
            arrivals.record(number, at_us);
        }
        assert_eq!(reported(&mut arrivals, 100_000), [(65_534, Some(40_000)), (65_535, Some(80_000))]);
        assert_eq!(reported(&mut arrivals, 200_000), [(0, None), (1, Some(120_000))]);
    }

    #[test]
    fn feedback_continues_after_a_jump_in_either_direction() {
        let mut arrivals = Arrivals::new(None);
        for number in [20_000, 5, 9_000] {
            arrivals.record(number, 1_000);
            assert_eq!(reported(&mut arrivals, 2_000), [(number, Some(1_000))]);
        }
    }
}
