//! RTP headers (RFC 3550 §5.1), and extended sequence numbers and timestamps that do not wrap around.

use crate::rotation::{self, Rotation};

/// A larger step between two sequence numbers means that the sender restarted its numbering, not that packets were lost
/// (MAX_DROPOUT in RFC 3550 appendix A.1).
const SEQUENCE_JUMP_MAX: u16 = 3000;
/// A timestamp further than this from the elapsed time means that the sender restarted its timestamps.
const TIMESTAMP_JUMP_MAX_S: i64 = 60;

/// Reason why a packet, payload or frame cannot be parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PayloadError {
    /// The data end inside a header or a sized element.
    #[error("data end inside a header or element")]
    Truncated,
    /// The data contain a value that the format does not allow or that WebRTC does not use.
    #[error("malformed data: {0}")]
    Malformed(&'static str),
    /// A frame exceeds the size limit.
    #[error("frame is longer than {0} bytes")]
    TooLong(usize),
}

/// An RTP packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RtpPacket<'a> {
    /// Marker bit.
    pub marker: bool,
    /// Sequence number.
    pub sequence: u16,
    /// Timestamp in ticks of the codec's clock rate.
    pub timestamp: u32,
    /// The rotation of the frame, which senders put into its last packet.
    pub rotation: Option<Rotation>,
    /// Payload without padding; empty in padding-only packets.
    pub payload: &'a [u8],
}

impl<'a> RtpPacket<'a> {
    /// Parses a packet.
    ///
    /// # Errors
    /// When the version is not 2, or the packet is shorter than its header declares.
    pub fn parse(bytes: &'a [u8]) -> Result<Self, PayloadError> {
        let (fixed, rest) = bytes.split_first_chunk::<12>().ok_or(PayloadError::Truncated)?;
        if fixed[0] >> 6 != 2 {
            return Err(PayloadError::Malformed("RTP version is not 2"));
        }

        let mut payload = rest.get(4 * usize::from(fixed[0] & 0x0f)..).ok_or(PayloadError::Truncated)?;
        let mut rotation = None;
        if fixed[0] & 0x10 != 0 {
            let (extension, rest) = payload.split_first_chunk::<4>().ok_or(PayloadError::Truncated)?;
            let words = usize::from(u16::from_be_bytes([extension[2], extension[3]]));
            payload = rest.get(4 * words..).ok_or(PayloadError::Truncated)?;

            // A recorder's packets have no other extension, and use the one-byte form (RFC 8285 §4.2).
            if let ([0xbe, 0xde, ..], [header, value, ..]) = (extension, &rest[..4 * words])
                && *header == rotation::EXTENSION_ID << 4
            {
                rotation = Some(Rotation::of_extension(*value));
            }
        }

        if fixed[0] & 0x20 != 0 {
            let padding = usize::from(*payload.last().ok_or(PayloadError::Truncated)?);
            let length = payload.len().checked_sub(padding).ok_or(PayloadError::Truncated)?;
            payload = &payload[..length];
        }

        Ok(Self {
            marker: fixed[1] & 0x80 != 0,
            sequence: u16::from_be_bytes([fixed[2], fixed[3]]),
            timestamp: u32::from_be_bytes([fixed[4], fixed[5], fixed[6], fixed[7]]),
            rotation,
            payload,
        })
    }
}

/// Extends one track's sequence numbers and timestamps to 64 bits, across wrap-arounds and restarts of the numbering. The result
/// depends only on the packets and their order, so both passes over a log get the same numbers.
#[derive(Clone, Debug)]
pub struct Unwrapper {
    clock_rate: i64,
    last: Option<Last>,
}

#[derive(Clone, Copy, Debug)]
struct Last {
    sequence: u16,
    timestamp: u32,
    extended_sequence: i64,
    extended_timestamp: i64,
    arrival_us: i64,
}

impl Unwrapper {
    /// An unwrapper for a clock rate in ticks per second.
    #[must_use]
    pub fn new(clock_rate: u32) -> Self {
        Self { clock_rate: i64::from(clock_rate), last: None }
    }

    /// Extended sequence number and timestamp of a packet that arrived at `arrival_us`.
    pub fn packet(&mut self, packet: &RtpPacket<'_>, arrival_us: i64) -> (i64, i64) {
        let (extended_sequence, extended_timestamp) = match self.last {
            None => (i64::from(packet.sequence), i64::from(packet.timestamp)),
            Some(last) => {
                let step = packet.sequence.wrapping_sub(last.sequence).cast_signed();
                // Leave a gap of one packet after a restart, so that the depacketizer drops its incomplete frame.
                let step = if step.unsigned_abs() > SEQUENCE_JUMP_MAX { 2 } else { i64::from(step) };
                (last.extended_sequence + step, self.timestamp(last, packet.timestamp, arrival_us))
            }
        };

        let Self { last, .. } = self;
        let sequence = packet.sequence;
        let timestamp = packet.timestamp;
        *last = Some(Last { sequence, timestamp, extended_sequence, extended_timestamp, arrival_us });
        (extended_sequence, extended_timestamp)
    }

    /// Extended timestamp of a sender report; `None` before the first packet.
    #[must_use]
    pub fn report(&self, timestamp: u32, arrival_us: i64) -> Option<i64> {
        self.last.map(|last| self.timestamp(last, timestamp, arrival_us))
    }

    fn timestamp(&self, last: Last, timestamp: u32, arrival_us: i64) -> i64 {
        let step = i64::from(timestamp.wrapping_sub(last.timestamp).cast_signed());
        let passed = (arrival_us - last.arrival_us).max(0) * self.clock_rate / 1_000_000;
        // Timestamps may stop while a track is muted, but never run far ahead of the elapsed time or far back.
        let is_plausible =
            (-TIMESTAMP_JUMP_MAX_S * self.clock_rate..=passed + TIMESTAMP_JUMP_MAX_S * self.clock_rate).contains(&step);
        last.extended_timestamp + if is_plausible { step } else { passed }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn packet(sequence: u16, timestamp: u32) -> RtpPacket<'static> {
        RtpPacket { marker: false, sequence, timestamp, rotation: None, payload: &[] }
    }

    #[test]
    fn payload_excludes_csrcs_extensions_and_padding() {
        let mut bytes = vec![0xb1, 0xe0, 0, 7, 0, 0, 0, 9, 1, 1, 1, 1];
        bytes.extend([2, 2, 2, 2, 0xbe, 0xde, 0, 1, 0x10, 5, 0, 0, 0xaa, 0xbb, 0, 0, 3]);
        let packet = RtpPacket::parse(&bytes).unwrap();
        assert_eq!(
            packet,
            RtpPacket {
                marker: true,
                sequence: 7,
                timestamp: 9,
                rotation: Some(Rotation::Quarter),
                payload: &[0xaa, 0xbb]
            }
        );
        for end in 0..bytes.len() {
            let _ = RtpPacket::parse(&bytes[..end]);
        }
        assert_eq!(RtpPacket::parse(&bytes[..20]), Err(PayloadError::Truncated));
        assert!(matches!(RtpPacket::parse(&[0; 12]), Err(PayloadError::Malformed(_))));
    }

    #[test]
    fn extended_numbers_continue_after_wraps_and_restarts() {
        let mut unwrapper = Unwrapper::new(48_000);
        assert_eq!(unwrapper.packet(&packet(u16::MAX, u32::MAX - 959), 0), (65_535, 4_294_966_336));
        assert_eq!(unwrapper.packet(&packet(1, 960), 40_000), (65_537, 4_294_968_256));
        assert_eq!(unwrapper.packet(&packet(0, 0), 41_000), (65_536, 4_294_967_296));
        assert_eq!(unwrapper.report(48_000, 41_000), Some(4_294_967_296 + 48_000));
        // After an encoder restart one packet counts as missing, and the timestamp advances by the elapsed time.
        assert_eq!(unwrapper.packet(&packet(30_000, 0x7000_0000), 1_041_000), (65_538, 4_294_967_296 + 48_000));
        assert_eq!(unwrapper.packet(&packet(30_001, 0x7000_03c0), 1_061_000), (65_539, 4_294_967_296 + 48_960));
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
            if let Ok(packet) = RtpPacket::parse(&bytes) {
                prop_assert!(packet.payload.len() <= bytes.len() - 12);
            }
        }
    }
}
