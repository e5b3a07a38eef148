//! A receiver that reads only RTP headers, and sends the same RTCP as a complete one: transport-wide feedback and receiver
//! reports. It needs a third of str0m's CPU time, so that one core of viewers can load one core of the server.

use starling_media::packet::rtcp::{self, ReportBlock};
use starling_media::packet::{rtp, sequence};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// Intervals of transport-wide feedback and of receiver reports, as in libwebrtc.
const FEEDBACK_INTERVAL: Duration = Duration::from_millis(100);
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// SSRC of the RTCP. It must differ from str0m's, because SRTCP numbers packets by SSRC.
const SENDER_SSRC: u32 = 0x6c69_6768;
/// Longest transport-wide feedback in bytes.
const FEEDBACK_BYTES_MAX: usize = 1_000;
/// Bytes that IPv4 and UDP add on the line.
const UDP_OVERHEAD_BYTES: usize = 28;
/// Longest wait in the line's queue, as in `make quality`. Later packets are reported as lost.
const QUEUE_MAX: Duration = Duration::from_millis(300);

/// The receiver of one connection.
#[derive(Debug)]
pub(crate) struct LightReceiver {
    /// Id of the header extension with the transport-wide sequence number.
    extension_id: u8,
    /// Bandwidth of a simulated line, which delays the reported arrivals.
    line_bps: Option<u32>,
    epoch: Instant,
    /// Time at which the line has delivered all packets.
    line_free: Instant,
    /// Transport-wide number of the first entry of `arrivals`.
    first: Option<u16>,
    /// Unreported arrival times in microseconds since `epoch`; `None` for lost packets.
    arrivals: VecDeque<Option<i64>>,
    feedback_count: u8,
    /// SSRCs with their highest extended sequence numbers.
    streams: Vec<(u32, u64)>,
    next_feedback: Instant,
    next_report: Instant,
}

impl LightReceiver {
    pub(crate) fn new(extension_id: u8, line_bps: Option<u32>, now: Instant) -> Self {
        Self {
            extension_id,
            line_bps,
            epoch: now,
            line_free: now,
            first: None,
            arrivals: VecDeque::new(),
            feedback_count: 0,
            streams: Vec::new(),
            next_feedback: now,
            next_report: now,
        }
    }

    /// Records an SRTP packet.
    pub(crate) fn receive(&mut self, packet: &[u8], now: Instant) {
        let Ok(header) = rtp::parse(packet) else { return };
        let Some(arrival) = self.pass_line(packet.len(), now) else { return };
        match self.streams.iter_mut().find(|(ssrc, _)| *ssrc == header.ssrc) {
            Some((_, highest)) => *highest = sequence::unwrap(*highest, header.sequence).max(*highest),
            None => self.streams.push((header.ssrc, sequence::first(header.sequence))),
        }
        let Some(&[high, low]) = header.extension(packet, self.extension_id) else { return };
        let number = u16::from_be_bytes([high, low]);
        let offset = number.wrapping_sub(*self.first.get_or_insert(number)).cast_signed();
        let Ok(offset) = usize::try_from(offset) else { return };
        if self.arrivals.len() <= offset {
            self.arrivals.resize(offset + 1, None);
        }
        self.arrivals[offset] = Some(self.micros(arrival));
    }

    /// Returns the time at which a packet leaves the line, or `None` if the line's queue is full.
    fn pass_line(&mut self, bytes: usize, now: Instant) -> Option<Instant> {
        let Some(bps) = self.line_bps else { return Some(now) };
        if self.line_free > now + QUEUE_MAX {
            return None;
        }
        let bits = (bytes + UDP_OVERHEAD_BYTES) as f64 * 8.0;
        self.line_free = self.line_free.max(now) + Duration::from_secs_f64(bits / f64::from(bps));
        Some(self.line_free)
    }

    fn micros(&self, time: Instant) -> i64 {
        i64::try_from(time.saturating_duration_since(self.epoch).as_micros()).unwrap_or(i64::MAX)
    }

    /// Returns the next RTCP packet that is due.
    pub(crate) fn poll_rtcp(&mut self, now: Instant) -> Option<Vec<u8>> {
        let mut packet = Vec::new();
        if self.next_feedback <= now {
            self.next_feedback = now + FEEDBACK_INTERVAL;
            self.write_feedback(now, &mut packet);
        } else if self.next_report <= now && !self.streams.is_empty() {
            self.next_report = now + REPORT_INTERVAL;
            let block = |&(ssrc, highest): &(u32, u64)| {
                let highest = highest.wrapping_sub(sequence::first(0)) as u32;
                ReportBlock { ssrc, highest, ..ReportBlock::default() }
            };
            rtcp::receiver_report(&mut packet, SENDER_SSRC, &self.streams.iter().map(block).collect::<Vec<_>>());
        }
        (!packet.is_empty()).then_some(packet)
    }

    /// Reports the packets that have left the line.
    fn write_feedback(&mut self, now: Instant, out: &mut Vec<u8>) {
        let now_us = self.micros(now);
        let last = self.arrivals.iter().rposition(|arrival| arrival.is_some_and(|at_us| at_us <= now_us));
        let (Some(last), Some(first), Some(&(ssrc, _))) = (last, self.first, self.streams.first()) else { return };
        let arrivals = &self.arrivals.make_contiguous()[..=last];
        let written = rtcp::transport_feedback(
            out,
            (SENDER_SSRC, ssrc),
            first,
            self.feedback_count,
            arrivals,
            FEEDBACK_BYTES_MAX,
        );
        self.arrivals.drain(..written.statuses);
        self.first = Some(first.wrapping_add(written.statuses as u16));
        self.feedback_count = self.feedback_count.wrapping_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rtcp::RtcpItem;

    /// A packet of 1,250 bytes on the line, whose extension 3 has the transport-wide number.
    fn packet(number: u16) -> Vec<u8> {
        let [high, low] = number.to_be_bytes();
        let mut packet = vec![0x90, 96, high, low, 0, 0, 0, 0, 0, 0, 0, 7, 0xbe, 0xde, 0, 1, 0x31, high, low, 0];
        packet.resize(1_250 - UDP_OVERHEAD_BYTES, 0);
        packet
    }

    fn reported(receiver: &mut LightReceiver, now: Instant) -> Vec<(u16, Option<i64>)> {
        let mut statuses = Vec::new();
        let read = rtcp::visit(&receiver.poll_rtcp(now).expect("feedback is due"), |item| {
            if let RtcpItem::TransportFeedback(feedback) = item {
                statuses.extend(feedback.statuses());
            }
        });
        read.expect("valid RTCP");
        statuses
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the start of virtual time")]
    fn burst_is_reported_at_the_rate_of_the_line() {
        let start = Instant::now();
        let mut receiver = LightReceiver::new(3, Some(250_000), start);
        for number in [65_534, 65_535, 1] {
            receiver.receive(&packet(number), start);
        }
        let first = reported(&mut receiver, start + FEEDBACK_INTERVAL);
        assert_eq!(first, [(65_534, Some(40_000)), (65_535, Some(80_000))]);
        assert_eq!(reported(&mut receiver, start + 2 * FEEDBACK_INTERVAL), [(0, None), (1, Some(120_000))]);
    }
}
