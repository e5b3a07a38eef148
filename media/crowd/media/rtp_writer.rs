//! RTP headers of published streams, and their sender reports.

use starling_client::MediaKind;
use starling_client::sdp::{MID, TRANSPORT_SEQUENCE};
use starling_media::packet::rtcp;

/// Seconds from 1900, where NTP time begins, to 1970.
const NTP_OFFSET: u64 = 2_208_988_800;

/// Writes the packets of one connection.
#[derive(Debug, Default)]
pub(super) struct RtpWriter {
    transport_sequence: u16,
    packet: Vec<u8>,
}

/// One published SSRC.
#[derive(Debug)]
pub(super) struct Source {
    pub(super) ssrc: u32,
    mid: u8,
    /// Sent packets, whose low bits are the next sequence number; and their payload bytes.
    pub(super) packets: u32,
    pub(super) octets: u32,
}

impl Source {
    pub(super) fn new(ssrc: u32, mid: u8) -> Self {
        Self { ssrc, mid, packets: 0, octets: 0 }
    }

    /// Appends a sender report.
    pub(super) fn report(&self, kind: MediaKind, now_us: i64, out: &mut Vec<u8>) {
        let seconds = now_us.cast_unsigned() / 1_000_000;
        let micros = now_us.cast_unsigned() % 1_000_000;
        let ntp = (seconds + NTP_OFFSET) << 32 | ((micros << 32) / 1_000_000);
        rtcp::sender_report(out, self.ssrc, ntp, timestamp(kind, now_us), self.packets, self.octets, Some("client"));
    }
}

/// RTP timestamp of a time.
pub(super) fn timestamp(kind: MediaKind, at_us: i64) -> u32 {
    (at_us * i64::from(kind.clock_rate() / 1_000) / 1_000) as u32
}

impl RtpWriter {
    /// Returns the next packet of a source. `second_byte` has marker and payload type, and `extension` an id and a value of one byte.
    pub(super) fn write(
        &mut self,
        source: &mut Source,
        (second_byte, timestamp): (u8, u32),
        extension: Option<(u8, u8)>,
        payload: impl FnOnce(&mut Vec<u8>),
    ) -> &[u8] {
        self.transport_sequence = self.transport_sequence.wrapping_add(1);
        let [high, low] = self.transport_sequence.to_be_bytes();
        let (id, value) = extension.unwrap_or_default();
        let packet = &mut self.packet;
        packet.clear();
        packet.extend_from_slice(&[0x90, second_byte]);
        packet.extend_from_slice(&(source.packets as u16).to_be_bytes());
        packet.extend_from_slice(&timestamp.to_be_bytes());
        packet.extend_from_slice(&source.ssrc.to_be_bytes());

        // The one-byte form of RFC 8285, two words long.
        packet.extend_from_slice(&[0xbe, 0xde, 0, 2, TRANSPORT_SEQUENCE << 4 | 1, high, low]);
        packet.extend_from_slice(&[MID << 4, b'0' + source.mid, id << 4, value, 0]);
        let header = packet.len();
        payload(packet);
        source.packets = source.packets.wrapping_add(1);
        source.octets = source.octets.wrapping_add((packet.len() - header) as u32);

        packet
    }
}

/// Appends `bytes` bytes of filler.
pub(super) fn fill(out: &mut Vec<u8>, bytes: usize) {
    static FILLER: [u8; 1_500] = [0x5a; _];
    out.extend_from_slice(&FILLER[..bytes.min(FILLER.len())]);
}
