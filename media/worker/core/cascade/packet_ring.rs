//! The ring buffer for media packets from one worker to another: one header and the bytes of each packet.
//! One core writes and one core reads. The worker threads wake each other.

use crate::codec::Codec;
use crate::downtrack::MAX_PACKET_BYTES;
use crate::id::TrackKey;
use crate::packet::{PayloadInfo, SourcePacket};
use crate::worker::core::ring::{Reader, Writer, ring};

/// Packets in one ring: 20 ms at 200,000 packets/s, which covers several turns of a busy worker.
const PACKETS_MAX: usize = 4_096;
/// Bytes of payloads and extensions in one ring: 100 ms at 160 Mbit/s.
const BYTES_MAX: usize = 2 << 20;

/// Header of a packet from another worker.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RingPacket {
    pub(super) track: TrackKey,
    /// The numbering to which the sequence number belongs.
    pub(super) numbering_id: u64,
    pub(super) layer: u8,
    pub(super) sequence: u64,
    pub(super) timestamp: u32,
    pub(super) marker: bool,
    pub(super) codec: Codec,
    pub(super) info: PayloadInfo,
    /// Whether the packet is late, so that forwarding does not wait for the rest of its frame.
    pub(super) late: bool,
    payload_length: u16,
}

impl RingPacket {
    /// Returns the packet in the form that forwarding needs. `bytes` were read with the header.
    pub(super) fn source<'a>(&self, bytes: &'a [u8]) -> SourcePacket<'a> {
        let (payload, extension_bytes) = bytes.split_at_checked(self.payload_length.into()).unwrap_or_default();
        SourcePacket {
            sequence: self.sequence,
            timestamp: self.timestamp,
            marker: self.marker,
            codec: self.codec,
            info: self.info,
            payload,
            extension_bytes,
        }
    }
}

/// The writing end.
#[derive(Debug)]
pub(crate) struct RingWriter(Writer<RingPacket>);

/// The reading end.
#[derive(Debug)]
pub(crate) struct RingReader(Reader<RingPacket>);

/// Creates a ring.
pub(crate) fn packet_ring() -> (RingWriter, RingReader) {
    with_capacity(PACKETS_MAX, BYTES_MAX)
}

pub(crate) fn with_capacity(packets: usize, bytes: usize) -> (RingWriter, RingReader) {
    let (writer, reader) = ring(packets, bytes);
    (RingWriter(writer), RingReader(reader))
}

impl RingWriter {
    /// Writes one packet. Returns `false`, and writes nothing, if the ring is full or the packet is larger than a
    /// history accepts.
    pub(super) fn push(
        &mut self,
        (track, numbering_id, layer): (TrackKey, u64, u8),
        packet: &SourcePacket<'_>,
        late: bool,
    ) -> bool {
        let length = packet.payload.len() + packet.extension_bytes.len();
        let Ok(payload_length) = u16::try_from(packet.payload.len()) else { return false };
        let header = RingPacket {
            track,
            numbering_id,
            layer,
            sequence: packet.sequence,
            timestamp: packet.timestamp,
            marker: packet.marker,
            codec: packet.codec,
            info: packet.info,
            late,
            payload_length,
        };
        length <= MAX_PACKET_BYTES && self.0.push(header, &[packet.payload, packet.extension_bytes])
    }
}

impl RingReader {
    /// Reads the oldest packet. Its bytes replace the content of `bytes`.
    pub(super) fn pop(&mut self, bytes: &mut Vec<u8>) -> Option<RingPacket> {
        self.0.pop(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::downtrack::testing::audio;

    fn push(writer: &mut RingWriter, packet: &SourcePacket<'_>) -> bool {
        writer.push((TrackKey(7), 3, 1), packet, false)
    }

    #[test]
    fn packets_are_read_unchanged_across_the_end_of_the_ring() {
        let (mut writer, mut reader) = with_capacity(4, 64);
        let mut bytes = Vec::new();
        for sequence in 70_000..70_100 {
            let payload = vec![sequence as u8; 20 + sequence as usize % 20];
            let packet = SourcePacket { extension_bytes: &[0, 1, 30], ..audio(sequence, &payload) };
            assert!(push(&mut writer, &packet));
            let received = reader.pop(&mut bytes).unwrap();
            let source = received.source(&bytes);
            assert_eq!((received.track, received.numbering_id, received.layer), (TrackKey(7), 3, 1));
            assert_eq!((source.sequence, source.payload), (sequence, &payload[..]));
            assert_eq!(source.extension_bytes, &[0, 1, 30]);
        }

        assert!(reader.pop(&mut bytes).is_none());
    }

    #[test]
    fn full_ring_refuses_new_packets() {
        let (mut writer, mut reader) = with_capacity(4, 100);
        let taken = (70_000..70_010).filter(|sequence| push(&mut writer, &audio(*sequence, &[1; 30]))).count();
        assert_eq!(taken, 3, "by bytes");

        let mut bytes = Vec::new();
        assert_eq!(reader.pop(&mut bytes).unwrap().sequence, 70_000);
        let taken = (70_010..70_020).filter(|sequence| push(&mut writer, &audio(*sequence, &[]))).count();
        assert_eq!(taken, 2, "by packets");
        assert!(!push(&mut writer, &audio(70_030, &[0; MAX_PACKET_BYTES + 1])), "no history could keep it");

        let rest: Vec<u64> = std::iter::from_fn(|| reader.pop(&mut bytes)).map(|received| received.sequence).collect();
        assert_eq!(rest, [70_001, 70_002, 70_010, 70_011]);
    }

    #[test]
    fn ring_between_two_threads_keeps_every_packet_in_order() {
        let (mut writer, mut reader) = with_capacity(16, 1_000);
        let mut refused = 0;
        let mut taken = 0;
        std::thread::scope(|scope| {
            let sender = scope.spawn(move || {
                let mut refused = 0_u64;
                for sequence in 70_000_u64..90_000 {
                    let payload = vec![sequence as u8; sequence as usize % 90];
                    while !push(&mut writer, &audio(sequence, &payload)) {
                        refused += 1;
                        std::thread::yield_now();
                    }
                }
                refused
            });

            let mut bytes = Vec::new();
            let mut next = 70_000;
            while next < 90_000 {
                let Some(received) = reader.pop(&mut bytes) else {
                    std::thread::yield_now();
                    continue;
                };
                assert_eq!((received.sequence, bytes.len()), (next, next as usize % 90));
                assert!(bytes.iter().all(|byte| *byte == next as u8));
                next += 1;
                taken += 1;
            }

            refused = sender.join().unwrap();
        });

        assert!(taken == 20_000 && refused > 0, "{taken} taken, {refused} refused");
    }
}
