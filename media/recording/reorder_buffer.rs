//! A reorder buffer for the packets of one track. It reports packets that are missing for good.

use crate::rotation::Rotation;
use crate::rtp::RtpPacket;
use std::collections::BTreeMap;

/// Most packets that wait for an earlier one. Retransmissions arrive sooner.
const WAITING_MAX: usize = 1000;

/// A packet with its extended timestamp.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BufferedPacket {
    /// Extended timestamp.
    pub timestamp: i64,
    /// Marker bit.
    pub marker: bool,
    /// As in [`RtpPacket`].
    pub rotation: Option<Rotation>,
    /// Payload without padding.
    pub payload: Vec<u8>,
    arrival_us: i64,
}

/// The next output of the buffer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BufferOutput {
    /// The next packet in order.
    Packet(BufferedPacket),
    /// This number of packets is missing.
    Missing(u64),
}

/// Orders packets by their sequence numbers.
#[derive(Clone, Debug)]
pub struct ReorderBuffer {
    /// Longest wait for a missing packet.
    wait_us: i64,
    /// Extended sequence number of the next output; `None` before the first one.
    next: Option<i64>,
    waiting: BTreeMap<i64, BufferedPacket>,
    newest_us: i64,
    is_over: bool,
    starts_at_once: bool,
}

impl ReorderBuffer {
    /// A buffer that waits for a missing packet for at most `wait_us`.
    #[must_use]
    pub const fn new(wait_us: i64) -> Self {
        Self { wait_us, next: None, waiting: BTreeMap::new(), newest_us: 0, is_over: false, starts_at_once: false }
    }

    /// Returns the first packet without waiting for earlier ones.
    #[must_use]
    pub const fn starting_at_once(mut self) -> Self {
        self.starts_at_once = true;
        self
    }

    /// Lets time pass without a packet.
    pub fn advance(&mut self, now_us: i64) {
        self.newest_us = self.newest_us.max(now_us);
    }

    /// Adds a packet with its extended sequence number and timestamp.
    pub fn packet(&mut self, sequence: i64, timestamp: i64, packet: &RtpPacket<'_>, arrival_us: i64) {
        self.newest_us = self.newest_us.max(arrival_us);
        if self.next.is_none_or(|next| sequence >= next) {
            let RtpPacket { marker, rotation, .. } = *packet;
            let payload = packet.payload.to_vec();
            self.waiting.entry(sequence).or_insert(BufferedPacket { timestamp, marker, rotation, payload, arrival_us });
        }
    }

    /// Ends the input: the buffer waits for no further packets.
    pub const fn finish(&mut self) {
        self.is_over = true;
    }

    /// The next packet or gap that is due.
    pub fn pop(&mut self) -> Option<BufferOutput> {
        let first = self.waiting.first_entry()?;
        let is_late = self.is_over || self.newest_us - first.get().arrival_us > self.wait_us;
        let missing = self.next.map_or(0, |next| first.key() - next);

        // The first packets may be reordered too, so wait before returning the first one.
        let is_due = if self.next.is_some() { missing == 0 || is_late } else { is_late || self.starts_at_once };
        if !is_due && self.waiting.len() <= WAITING_MAX {
            return None;
        }
        if missing > 0 {
            self.next = self.next.map(|next| next + missing);
            return Some(BufferOutput::Missing(missing as u64));
        }

        let (sequence, packet) = self.waiting.pop_first()?;
        self.next = Some(sequence + 1);
        Some(BufferOutput::Packet(packet))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(packets: &[(i64, i64)]) -> Vec<String> {
        let mut buffer = ReorderBuffer::new(2_000_000);
        let mut out = Vec::new();
        let mut drain = |buffer: &mut ReorderBuffer| {
            while let Some(next) = buffer.pop() {
                out.push(match next {
                    BufferOutput::Packet(packet) => packet.timestamp.to_string(),
                    BufferOutput::Missing(count) => format!("-{count}"),
                });
            }
        };

        for &(sequence, arrival_us) in packets {
            let packet = RtpPacket { marker: false, sequence: 0, timestamp: 0, rotation: None, payload: &[] };
            buffer.packet(sequence, sequence, &packet, arrival_us);
            drain(&mut buffer);
        }

        buffer.finish();
        drain(&mut buffer);
        out
    }

    #[test]
    fn reordered_and_duplicate_packets_come_out_once_in_order() {
        assert_eq!(run(&[(6, 0), (5, 1), (7, 2), (9, 3), (8, 4), (8, 5), (5, 6)]), ["5", "6", "7", "8", "9"]);
    }

    #[test]
    fn missing_packet_is_awaited_for_two_seconds() {
        assert_eq!(
            run(&[(1, 0), (2, 2_000_001), (4, 2_000_002), (5, 4_000_000), (3, 4_000_001)]),
            ["1", "2", "3", "4", "5"]
        );
        assert_eq!(
            run(&[(1, 0), (2, 2_000_001), (5, 2_000_002), (6, 4_000_003), (3, 4_000_004)]),
            ["1", "2", "-2", "5", "6"]
        );
    }
}
