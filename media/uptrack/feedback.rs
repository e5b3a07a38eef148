//! RTCP that `Uptracks` sends to the publisher: receiver reports, NACKs, key-frame requests and transport-wide feedback.

use super::Uptracks;
use crate::codec::Kind;
use crate::packet::rtcp;
use std::time::{Duration, Instant};

/// Interval of receiver reports in microseconds.
pub(super) const REPORT_INTERVAL_US: i64 = 1_000_000;
/// Sender SSRC of the feedback. A receiver without media of its own may use any; libwebrtc uses 1.
pub const FEEDBACK_SSRC: u32 = 1;
/// Size limit of one compound packet in bytes, so that it fits into a datagram on every path after SRTCP encryption.
pub const COMPOUND_BYTES_MAX: usize = 1_150;
/// Blocks of one receiver report (RFC 3550 §6.4.2). The other streams follow in the next compound.
const REPORT_BLOCKS_MAX: usize = 31;
/// Longest plausible round-trip time: 10 s in 1/65536 s.
const RTT_MAX: u32 = 10 << 16;
/// Bytes of a NACK packet before its entries.
const NACK_HEADER_BYTES: usize = 12;
/// Bytes of a picture loss indication (PLI).
const PLI_BYTES: usize = 12;
/// Transport-wide feedback waits for the next compound if less room than this is left.
const FEEDBACK_BYTES_MIN: usize = 300;

/// Converts a clock reading to 32.32 fixed point. Only differences of reference times are used, so they need no wall
/// clock.
fn reference_time(at_us: i64) -> u64 {
    ((u128::from(at_us.max(0).cast_unsigned()) << 32) / 1_000_000) as u64
}

impl Uptracks {
    /// Appends at most one compound packet of pending feedback, or nothing if none is due.
    ///
    /// A compound stays below [`COMPOUND_BYTES_MAX`]; the rest remains due. Call this until it appends nothing, and
    /// send each compound in its own datagram. Compounds may have reduced size (RFC 5506).
    pub fn handle_timeout(&mut self, now: Instant, out: &mut Vec<u8>) {
        let at_us = self.micros(now);
        let limit = out.len() + COMPOUND_BYTES_MAX;
        self.write_reports(at_us, out);
        self.write_nacks(at_us, limit, out);
        self.write_key_frame_requests(at_us, limit, out);
        let room = limit.saturating_sub(out.len());
        if room >= FEEDBACK_BYTES_MIN {
            self.arrivals.write_due(at_us, FEEDBACK_SSRC, room, out);
        }
    }

    /// Makes transport-wide feedback about all received packets due at once. An exported state does not include it, and
    /// the publisher would count the packets as lost.
    pub fn make_feedback_due(&mut self, now: Instant) {
        let at_us = self.micros(now);
        self.arrivals.make_due(at_us);
    }

    /// Returns the time of the next [`Uptracks::handle_timeout`].
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let streams = self.streams.iter().flatten();
        let due = streams.flat_map(|stream| [stream.missing.due_us(), stream.key_frames.due_us(stream.layer)]);
        let due = due.chain([self.next_report_us, self.arrivals.due_us()]).flatten().min()?;
        Some(self.instant(due))
    }

    /// Measures the round-trip time with the client's answer to a reference time report (RFC 3611 §4.5). libwebrtc
    /// answers without negotiation. Until a packet is lost, there is no other measurement of a client that only sends.
    pub fn handle_dlrr(&mut self, now: Instant, last_rr: u32, delay: u32) {
        let passed = ((reference_time(self.micros(now)) >> 16) as u32).wrapping_sub(last_rr).wrapping_sub(delay);
        if last_rr != 0 && passed <= RTT_MAX {
            self.observe_rtt(Duration::from_secs_f64(f64::from(passed) / 65_536.0));
        }
    }

    fn write_reports(&mut self, at_us: i64, out: &mut Vec<u8>) {
        if self.next_report_us.is_none_or(|due| due > at_us) {
            return;
        }

        let mut blocks = Vec::with_capacity(self.streams.len().min(REPORT_BLOCKS_MAX));
        while blocks.len() < REPORT_BLOCKS_MAX
            && let Some(slot) = self.streams.get_mut(self.next_reported)
        {
            self.next_reported += 1;
            if let Some(stream) = slot {
                blocks.extend(stream.reception.report(at_us, stream.ssrc, &stream.window));
            }
        }

        if !blocks.is_empty() {
            rtcp::receiver_report(out, FEEDBACK_SSRC, &blocks);
            rtcp::rrtr(out, FEEDBACK_SSRC, reference_time(at_us));
        }

        if self.next_reported >= self.streams.len() {
            self.next_reported = 0;
            self.next_report_us = self.streams.iter().any(Option::is_some).then_some(at_us + REPORT_INTERVAL_US);
        }
    }

    fn write_key_frame_requests(&mut self, at_us: i64, limit: usize, out: &mut Vec<u8>) {
        for stream in self.streams.iter_mut().flatten() {
            if out.len() + PLI_BYTES <= limit && stream.key_frames.take_due(at_us, stream.layer) {
                rtcp::pli(out, FEEDBACK_SSRC, stream.ssrc);
                self.counters.key_frame_requests += 1;
            }
        }
    }

    fn write_nacks(&mut self, at_us: i64, limit: usize, out: &mut Vec<u8>) {
        for stream in self.streams.iter_mut().flatten() {
            // In the worst case each number needs an entry of 4 bytes.
            let room = limit.saturating_sub(out.len() + NACK_HEADER_BYTES) / 4;
            if room == 0 {
                return;
            }

            self.due.clear();
            let highest = stream.window.highest();
            let result =
                stream.missing.take_due(at_us, self.rtt_us, stream.kind, highest, room.min(240), &mut self.due);
            stream.reception.nacked += result.requested as u64;
            self.counters.packets_requested += result.requested as u64;
            stream.is_broken |= result.lost > 0 && stream.kind == Kind::Video;
            rtcp::nack(out, FEEDBACK_SSRC, stream.ssrc, &self.due);
        }
    }
}
