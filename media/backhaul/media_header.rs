//! The header of a media packet on a backhaul. Its length is fixed, so that packets of one size leave in one segmented message.

use crate::codec::Codec;
use crate::id::TrackKey;
use crate::packet::{PayloadInfo, SourcePacket};

pub(crate) const MEDIA_HEADER_BYTES: usize = 45;
/// Layers that cross a backhaul. Sets of layers are bytes, whose highest bit is [`SCREEN_BIT`].
pub(crate) const LAYERS_MAX: u8 = 7;
/// Marks the requested layers of a screen share, which a congested backhaul gives up last.
pub(crate) const SCREEN_BIT: u8 = 1 << LAYERS_MAX;

/// Codecs by their number in the header.
const CODECS: [Codec; 9] =
    [Codec::Opus, Codec::Red, Codec::Pcmu, Codec::Pcma, Codec::Vp8, Codec::Vp9, Codec::H264, Codec::Av1, Codec::H265];

/// The share of a packet's payload and extensions that follows the header. The value is the content's first byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Whole = 1,
    First = 2,
    Second = 3,
}

/// The fields that a backhaul adds to a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MediaHeader {
    pub(crate) part: Part,
    /// Position among the backhaul's packets. A repetition has that of the original.
    pub(crate) number: u64,
    pub(crate) is_repeated: bool,
    pub(crate) track: TrackKey,
    pub(crate) numbering_id: u64,
    pub(crate) layer: u8,
}

/// A received header.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ParsedMedia {
    pub(crate) header: MediaHeader,
    /// The packet without its bytes.
    packet: SourcePacket<'static>,
    payload_length: usize,
}

impl MediaHeader {
    pub(crate) fn write(&self, packet: &SourcePacket<'_>) -> [u8; MEDIA_HEADER_BYTES] {
        let info = &packet.info;
        let flags = [
            self.is_repeated,
            packet.marker,
            info.key_frame,
            info.frame_start,
            info.frame_end,
            info.temporal_switch,
            info.not_referenced_above,
            info.picture_id.is_some(),
            info.picture_id.is_some_and(|(_, width)| width == 15),
            info.tl0_picture_index.is_some(),
            info.key_index.is_some(),
            info.frame_number.is_some(),
        ];

        let codec = CODECS.iter().position(|codec| *codec == packet.codec).unwrap_or(0xf) as u64;
        let fields: [(u64, usize); 14] = [
            (self.part as u64, 1),
            (self.number, 6),
            (self.track.0, 8),
            (self.numbering_id, 8),
            (packet.sequence, 6),
            (packet.timestamp.into(), 4),
            (flags.iter().rev().fold(0, |sum, flag| sum << 1 | u64::from(*flag)), 2),
            (codec << 4 | u64::from(self.layer & 0xf), 1),
            ((info.spatial.min(0xf) << 4 | info.temporal.min(0xf)).into(), 1),
            (info.picture_id.map_or(0, |(id, _)| id.into()), 2),
            (info.tl0_picture_index.unwrap_or(0).into(), 1),
            (info.key_index.unwrap_or(0).into(), 1),
            (info.frame_number.unwrap_or(0).into(), 2),
            (packet.payload.len() as u64, 2),
        ];

        let mut bytes = [0; MEDIA_HEADER_BYTES];
        let mut place = 0;
        for (value, length) in fields {
            bytes[place..place + length].copy_from_slice(&value.to_be_bytes()[8 - length..]);
            place += length;
        }

        bytes
    }
}

impl ParsedMedia {
    /// Returns the header of a datagram's content, and the bytes after it.
    pub(crate) fn parse(content: &[u8]) -> Option<(Self, &[u8])> {
        let (header, rest) = content.split_first_chunk::<MEDIA_HEADER_BYTES>()?;
        let mut bytes = header.iter();
        let mut read = |length: usize| bytes.by_ref().take(length).fold(0, |sum, byte| sum << 8 | u64::from(*byte));
        let [part, number, track, numbering_id, sequence, timestamp, flags] = [1, 6, 8, 8, 6, 4, 2].map(&mut read);
        let [stream, layers, picture_id, tl0, key_index, frame_number, length] = [1, 1, 2, 1, 1, 2, 2].map(&mut read);
        let flag = |bit: u32| flags >> bit & 1 == 1;

        let header = MediaHeader {
            part: [Part::Whole, Part::First, Part::Second].into_iter().find(|one| *one as u64 == part)?,
            number,
            is_repeated: flag(0),
            track: TrackKey(track),
            numbering_id,
            layer: Some(stream as u8 & 0xf).filter(|layer| *layer < LAYERS_MAX)?,
        };

        let width = if flag(8) { 15 } else { 7 };
        let info = PayloadInfo {
            key_frame: flag(2),
            frame_start: flag(3),
            frame_end: flag(4),
            spatial: layers as u8 >> 4,
            temporal: layers as u8 & 0xf,
            temporal_switch: flag(5),
            not_referenced_above: flag(6),
            picture_id: flag(7).then_some((picture_id as u16 & ((1 << width) - 1), width)),
            tl0_picture_index: flag(9).then_some(tl0 as u8),
            key_index: flag(10).then_some(key_index as u8),
            frame_number: flag(11).then_some(frame_number as u16),
        };

        let codec = *CODECS.get(stream as usize >> 4)?;
        let timestamp = timestamp as u32;
        let packet =
            SourcePacket { sequence, timestamp, marker: flag(1), codec, info, payload: &[], extension_bytes: &[] };
        Some((Self { header, packet, payload_length: length as usize }, rest))
    }

    /// Returns the packet, given the bytes of all its parts.
    pub(crate) fn packet<'a>(&self, bytes: &'a [u8]) -> Option<SourcePacket<'a>> {
        let (payload, extension_bytes) = bytes.split_at_checked(self.payload_length)?;
        Some(SourcePacket { payload, extension_bytes, ..self.packet })
    }
}

/// Packets of which one part can wait for the other.
const WAITING_PARTS: usize = 64;

/// The packet's number and the part, if one waits, and its bytes.
type WaitingPart = (Option<(u64, Part)>, Vec<u8>);

/// Joins packets that travel in two parts. Buffers are reused.
#[derive(Debug)]
pub(crate) struct Reassembly(Vec<WaitingPart>);

impl Default for Reassembly {
    fn default() -> Self {
        Self(vec![(None, Vec::new()); WAITING_PARTS])
    }
}

impl Reassembly {
    /// Returns the bytes of the whole packet, if this part completes it. `joined` holds them if there were two parts.
    pub(crate) fn add<'a>(
        &mut self,
        header: &MediaHeader,
        bytes: &'a [u8],
        joined: &'a mut Vec<u8>,
    ) -> Option<&'a [u8]> {
        let (name, waiting) = &mut self.0[header.number as usize % WAITING_PARTS];
        let parts = match header.part {
            Part::Whole => return Some(bytes),
            Part::First if *name == Some((header.number, Part::Second)) => [bytes, &waiting[..]],
            Part::Second if *name == Some((header.number, Part::First)) => [&waiting[..], bytes],
            part => {
                *name = Some((header.number, part));
                bytes.clone_into(waiting);
                return None;
            }
        };

        *name = None;
        joined.clear();
        parts.iter().for_each(|part| joined.extend_from_slice(part));
        Some(joined)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: MediaHeader = MediaHeader {
        part: Part::Whole,
        number: 1 << 40,
        is_repeated: true,
        track: TrackKey(u64::MAX - 1),
        numbering_id: u64::MAX - 2,
        layer: 2,
    };

    #[test]
    fn every_field_of_a_packet_crosses() {
        let full = PayloadInfo {
            key_frame: true,
            frame_start: false,
            frame_end: true,
            spatial: 2,
            temporal: 1,
            temporal_switch: true,
            not_referenced_above: true,
            picture_id: Some((0x7abc, 15)),
            tl0_picture_index: Some(200),
            key_index: Some(17),
            frame_number: Some(65_000),
        };

        let short = PayloadInfo { frame_start: true, picture_id: Some((100, 7)), ..PayloadInfo::default() };
        for (codec, info) in CODECS.into_iter().zip([full, short, PayloadInfo::default()].into_iter().cycle()) {
            let payload = &b"payload"[..];
            let extension_bytes = &[0, 1, 30][..];
            let sent =
                SourcePacket { sequence: 1 << 33, timestamp: !5, marker: true, codec, info, payload, extension_bytes };
            let content = [&HEADER.write(&sent)[..], payload, extension_bytes].concat();
            let (parsed, bytes) = ParsedMedia::parse(&content).unwrap();
            assert_eq!(parsed.header, HEADER);
            assert_eq!(format!("{:?}", parsed.packet(bytes).unwrap()), format!("{sent:?}"));
        }
    }

    #[test]
    fn parts_join_in_either_order_and_only_with_their_own_packet() {
        let mut reassembly = Reassembly::default();
        let mut joined = Vec::new();
        let mut add = |number, part, bytes: &[u8]| {
            reassembly.add(&MediaHeader { number, part, ..HEADER }, bytes, &mut joined).map(<[u8]>::to_vec)
        };
        assert_eq!((add(1, Part::First, b"a"), add(2, Part::Second, b"d")), (None, None));
        assert_eq!(add(2, Part::First, b"c").unwrap(), b"cd");
        assert_eq!(add(1, Part::Second, b"b").unwrap(), b"ab");
        assert_eq!((add(3, Part::First, b"e"), add(3 + WAITING_PARTS as u64, Part::Second, b"f")), (None, None));
    }
}
