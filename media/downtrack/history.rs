//! Recent payloads of one source layer, shared by all subscribers for retransmissions.

use crate::codec::{Codec, Kind};
use crate::packet::{PayloadInfo, SourcePacket};
use crate::prefetch::{prefetch, prefetch_slice};

/// Video packets kept per layer: 3 s of 1080p at 2.5 Mbit/s. Receivers stop requesting earlier (Chromium: after 1 s).
pub const VIDEO_HISTORY_PACKETS: usize = 1024;
/// Audio packets kept per track: 2.5 s of 20 ms frames, and twice the packets that a worker receives before it
/// forwards.
pub const AUDIO_HISTORY_PACKETS: usize = 128;
/// Bytes of payload and extensions in one kept packet: Ethernet's MTU. Larger packets are not forwarded; WebRTC
/// clients send smaller ones.
pub const MAX_PACKET_BYTES: usize = 1500;

/// The newest packets of one source layer, by sequence number.
#[derive(Debug)]
pub struct History {
    slots: Vec<Slot>,
    key_frame: Option<KeyFrame>,
    /// Packets of that frame whose slots later packets have taken, by their position in the frame.
    key_slots: Vec<Slot>,
}

/// The latest key frame of a layer, which outlasts the other packets. Only codecs of broadcast encoders have one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyFrame {
    /// Sequence number of its first packet.
    pub first: u64,
    /// Sequence number of its last packet so far.
    pub last: u64,
    /// RTP timestamp.
    pub timestamp: u32,
}

#[derive(Debug)]
struct Slot {
    /// Extended sequence number; 0 = empty, because source numbers start at 65,536.
    sequence: u64,
    timestamp: u32,
    payload_length: u16,
    marker: bool,
    codec: Codec,
    info: PayloadInfo,
    /// Payload, then extensions. The buffer grows to the largest packet that the slot has held, and is reused.
    bytes: Vec<u8>,
}

impl Slot {
    fn empty() -> Self {
        Self {
            sequence: 0,
            timestamp: 0,
            payload_length: 0,
            marker: false,
            codec: Codec::Opus,
            info: PayloadInfo::default(),
            bytes: Vec::new(),
        }
    }
}

impl History {
    /// Creates an empty history. Its buffers grow with use.
    #[must_use]
    pub fn new(kind: Kind) -> Self {
        let length = match kind {
            Kind::Audio => AUDIO_HISTORY_PACKETS,
            Kind::Video => VIDEO_HISTORY_PACKETS,
        };
        Self { slots: (0..length).map(|_| Slot::empty()).collect(), key_frame: None, key_slots: Vec::new() }
    }

    /// Stores a packet in place of the one a whole history earlier. Returns `false`, and stores nothing, if the packet
    /// is larger than [`MAX_PACKET_BYTES`] or older than the packet in its slot.
    pub fn insert(&mut self, packet: &SourcePacket<'_>) -> bool {
        if packet.payload.len() + packet.extension_bytes.len() > MAX_PACKET_BYTES {
            return false;
        }

        let place = self.place(packet.sequence);
        if packet.sequence < self.slots[place].sequence || packet.sequence == 0 {
            return false;
        }

        if matches!(packet.codec, Codec::H264 | Codec::H265 | Codec::Av1) {
            self.keep_key_frame(place, packet);
        }

        let slot = &mut self.slots[place];
        slot.sequence = packet.sequence;
        slot.timestamp = packet.timestamp;
        slot.payload_length = u16::try_from(packet.payload.len()).expect("bounded by MAX_PACKET_BYTES");
        slot.marker = packet.marker;
        slot.codec = packet.codec;
        slot.info = packet.info;
        slot.bytes.clear();
        slot.bytes.extend_from_slice(packet.payload);
        slot.bytes.extend_from_slice(packet.extension_bytes);

        if !packet.marker && self.slots.len() == VIDEO_HISTORY_PACKETS {
            // The frame's next packet follows at once, and its slot was last used seconds ago.
            prefetch_slice(&self.slots[self.place(packet.sequence.wrapping_add(1))].bytes);
            prefetch(&self.slots[self.place(packet.sequence.wrapping_add(2))]);
        }

        true
    }

    fn keep_key_frame(&mut self, place: usize, packet: &SourcePacket<'_>) {
        let SourcePacket { sequence, timestamp, info, .. } = *packet;
        let is_start = info.key_frame && info.frame_start && info.spatial == 0;
        match &mut self.key_frame {
            Some(known) if known.timestamp == timestamp => {
                // The parameter sets of H.264 may arrive after the first slice.
                known.first = if is_start { known.first.min(sequence) } else { known.first };
                known.last = known.last.max(sequence).min(known.first + VIDEO_HISTORY_PACKETS as u64);
            }
            known if is_start && known.is_none_or(|known| known.last < sequence) => {
                *known = Some(KeyFrame { first: sequence, last: sequence, timestamp });
            }
            Some(known) if (known.first..=known.last).contains(&self.slots[place].sequence) => {
                let position = (self.slots[place].sequence - known.first) as usize;
                self.key_slots.resize_with(self.key_slots.len().max(position + 1), Slot::empty);
                std::mem::swap(&mut self.slots[place], &mut self.key_slots[position]);
            }
            _ => {}
        }
    }

    /// Returns the latest key frame.
    #[must_use]
    pub const fn key_frame(&self) -> Option<KeyFrame> {
        self.key_frame
    }

    /// Keeps the frames so far from being replayed.
    pub const fn forget_key_frame(&mut self) {
        self.key_frame = None;
    }

    /// Returns a packet by its extended sequence number.
    #[must_use]
    pub fn get(&self, sequence: u64) -> Option<SourcePacket<'_>> {
        let mut slot = &self.slots[self.place(sequence)];
        if slot.sequence != sequence {
            slot = self.key_slots.get(sequence.checked_sub(self.key_frame?.first)? as usize)?;
        }

        if slot.sequence != sequence || sequence == 0 {
            return None;
        }

        let (payload, extension_bytes) = slot.bytes.split_at(usize::from(slot.payload_length));
        Some(SourcePacket {
            sequence,
            timestamp: slot.timestamp,
            marker: slot.marker,
            codec: slot.codec,
            info: slot.info,
            payload,
            extension_bytes,
        })
    }

    fn place(&self, sequence: u64) -> usize {
        // Both lengths are powers of two; the remainder is below usize::MAX.
        (sequence % self.slots.len() as u64) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::downtrack::testing::audio;

    #[test]
    fn history_keeps_a_packet_until_its_slot_is_reused() {
        let mut history = History::new(Kind::Audio);
        for sequence in 65_536..65_536 + 129 {
            assert!(history.insert(&audio(sequence, &[sequence as u8; 10])));
        }
        assert!(history.get(65_536).is_none(), "129 packets in 128 slots");
        assert_eq!(history.get(65_537).unwrap().payload, &[1; 10]);
        assert!(!history.insert(&audio(65_536, &[9])), "a late packet must not push out a newer one");
        assert_eq!(history.get(65_568).unwrap().payload, &[32; 10]);
    }

    #[test]
    fn history_returns_payload_and_extensions_separately() {
        let mut history = History::new(Kind::Video);
        let packet = SourcePacket { extension_bytes: &[0, 1, 30], ..audio(70_000, b"payload") };
        history.insert(&packet);
        let kept = history.get(70_000).unwrap();
        assert_eq!((kept.payload, kept.extension_bytes), (&b"payload"[..], &[0, 1, 30][..]));
        assert!(!history.insert(&audio(70_001, &[0; 1501])));
        assert!(history.get(70_001).is_none());
    }
}
