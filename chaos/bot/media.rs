//! RTP packets of a bot: numbered, time-stamped and small. Servers and SDKs accept them as Opus and VP8, though
//! nothing is encoded. Each video frame is the same grey key frame, so receivers never have to request one.

use starling_client::MediaKind;
use std::time::Duration;

/// Prefix of a bot's payload. In an audio packet an Opus TOC byte for 20 ms precedes it.
const MARK: [u8; 3] = *b"bot";
const OPUS_TOC: u8 = 0x78;
/// Header of a visible key frame of 32 × 18 pixels, whose first partition has 32 bytes (RFC 6386 §9.1).
const KEY_FRAME_HEADER: [u8; 10] = [0x10, 0x04, 0, 0x9d, 0x01, 0x2a, 32, 0, 18, 0];
/// Offset of the mark in a video packet: after the VP8 payload descriptor (RFC 7741 §4.2), the header, and both partitions.
/// Partitions of zeros are a grey picture, and decoders ignore what follows.
const VIDEO_OFFSET: usize = 4 + KEY_FRAME_HEADER.len() + 32 + 32;
/// Bytes of one video frame.
const FRAME_BYTES: usize = 200;
/// RTP header without extensions (RFC 3550 §5.1).
const HEADER_BYTES: usize = 12;

/// Time between the packets of a track. A frame is one packet.
pub(super) const fn interval(kind: MediaKind) -> Duration {
    Duration::from_millis(if matches!(kind, MediaKind::Audio) { 20 } else { 100 })
}

/// Received packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReceivedPacket {
    pub(super) ssrc: u32,
    /// Number among all packets of this type from the publisher.
    pub(super) number: u32,
    /// Time of sending, milliseconds of the run.
    pub(super) sent_ms: u32,
}

/// Creates packet `number` of a track.
pub(super) fn write_packet(kind: MediaKind, ssrc: u32, number: u32, now_ms: u64) -> Vec<u8> {
    let mut packet = Vec::with_capacity(HEADER_BYTES + FRAME_BYTES);
    // A frame is one packet, so each packet is the last of its frame.
    let marker = if kind == MediaKind::Video { 0x80 } else { 0 };
    packet.extend_from_slice(&[0x80, marker | kind.payload_type()]);
    packet.extend_from_slice(&(number as u16).to_be_bytes());

    let ticks = if kind == MediaKind::Video { 9_000 } else { 960 };
    packet.extend_from_slice(&number.wrapping_mul(ticks).to_be_bytes());
    packet.extend_from_slice(&ssrc.to_be_bytes());

    match kind {
        MediaKind::Audio => packet.push(OPUS_TOC),
        MediaKind::Video => {
            let picture_id = (0x8000 | (number as u16 & 0x7fff)).to_be_bytes();
            packet.extend_from_slice(&[0x90, 0x80, picture_id[0], picture_id[1]]);
            packet.extend_from_slice(&KEY_FRAME_HEADER);
            packet.resize(HEADER_BYTES + VIDEO_OFFSET, 0);
        }
    }

    packet.extend_from_slice(&MARK);
    packet.extend_from_slice(&number.to_be_bytes());
    packet.extend_from_slice(&(now_ms as u32).to_be_bytes());
    if kind == MediaKind::Video {
        packet.resize(HEADER_BYTES + FRAME_BYTES, 0x5a);
    }

    packet
}

/// Parses a packet; `None` if it is not from a bot.
pub(super) fn read_packet(packet: &[u8]) -> Option<ReceivedPacket> {
    let (header, _) = packet.split_at_checked(HEADER_BYTES)?;
    let offset = if header[1] & 0x7f == MediaKind::Audio.payload_type() { 1 } else { VIDEO_OFFSET };
    let ssrc = u32::from_be_bytes(*header[8..].first_chunk()?);

    let mut start = HEADER_BYTES + 4 * usize::from(header[0] & 0x0f);
    if header[0] & 0x10 != 0 {
        let length = packet.get(start + 2..start + 4)?;
        start += 4 + 4 * usize::from(u16::from_be_bytes([length[0], length[1]]));
    }

    let body = packet.get(start + offset..)?.strip_prefix(&MARK)?;
    let (number, time) = body.split_first_chunk::<4>()?;
    Some(ReceivedPacket {
        ssrc,
        number: u32::from_be_bytes(*number),
        sent_ms: u32::from_be_bytes(*time.first_chunk()?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_are_parsed_with_and_without_a_header_extension() {
        for kind in [MediaKind::Audio, MediaKind::Video] {
            let mut packet = write_packet(kind, 77, 70_000, 5);
            assert_eq!(read_packet(&packet), Some(ReceivedPacket { ssrc: 77, number: 70_000, sent_ms: 5 }));
            packet[0] |= 0x10;
            packet.splice(HEADER_BYTES..HEADER_BYTES, [0xbe, 0xde, 0, 1, 0x10, 1, 0, 0]);
            assert_eq!(read_packet(&packet), Some(ReceivedPacket { ssrc: 77, number: 70_000, sent_ms: 5 }));
        }
    }

    #[test]
    fn packets_of_other_programs_are_rejected() {
        for packet in [&[][..], &[0x80; 12], &[0x90; 14], &[0x8f; 40]] {
            assert_eq!(read_packet(packet), None);
        }
    }
}
