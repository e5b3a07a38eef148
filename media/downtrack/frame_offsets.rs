//! Frame numbers of the dependency descriptor and picture ids of VP9 in the outgoing stream.
//!
//! Frames refer to each other by differences of these numbers (AV1 RTP appendix A.8.2 `frame_diff` and `frame_chains`;
//! RFC 9628 §4.2 P_DIFF), so that filtered frames must leave their gaps. Between segments the numbers continue. With the
//! source's own numbers, a key frame after a long pause would look older than the last frame before it, and receivers
//! would drop it.

use crate::codec::Codec;
use crate::packet::{PayloadInfo, SourcePacket, sequence};

/// Differences between outgoing and source numbers of one segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct FrameOffsets {
    frame: u16,
    picture: u16,
}

impl FrameOffsets {
    /// Returns the outgoing frame number, if the packet has a dependency descriptor.
    pub(super) fn frame_number(self, info: &PayloadInfo) -> Option<u16> {
        info.frame_number.map(|number| number.wrapping_add(self.frame))
    }

    /// Returns the outgoing picture id of a VP9 packet. The writer removes the bits beyond the id's width.
    pub(super) fn vp9_picture_id(self, packet: &SourcePacket<'_>) -> Option<u16> {
        let (id, _) = packet.info.picture_id?;
        if packet.codec != Codec::Vp9 {
            return None;
        }
        Some(id.wrapping_add(self.picture))
    }
}

/// The newest outgoing numbers; `None` before the first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct NewestFrame {
    frame: Option<u16>,
    picture: Option<u16>,
}

impl NewestFrame {
    /// Returns the offsets with which a segment's first packet follows the newest frame.
    pub(super) fn start(self, packet: &SourcePacket<'_>) -> FrameOffsets {
        let unchanged = FrameOffsets::default();
        let after = |newest: Option<u16>, source: Option<u16>| {
            newest.zip(source).map_or(0, |(newest, source)| newest.wrapping_add(1).wrapping_sub(source))
        };
        FrameOffsets {
            frame: after(self.frame, unchanged.frame_number(&packet.info)),
            picture: after(self.picture, unchanged.vp9_picture_id(packet)),
        }
    }

    /// Records a packet of the current segment, also a filtered one.
    pub(super) fn record(&mut self, packet: &SourcePacket<'_>, offsets: FrameOffsets) {
        let newer = |newest: &mut Option<u16>, number: Option<u16>, unused_bits: u32| {
            let is_newer = |number: &u16| {
                newest.is_none_or(|newest| sequence::is_newer(*number << unused_bits, newest << unused_bits))
            };
            *newest = number.filter(is_newer).or(*newest);
        };
        newer(&mut self.frame, offsets.frame_number(&packet.info), 0);
        let width = packet.info.picture_id.map_or(15, |(_, width)| width.clamp(1, 15));
        newer(&mut self.picture, offsets.vp9_picture_id(packet), 16 - u32::from(width));
    }

    /// Skips `count` numbers.
    pub(super) fn skip_ahead(&mut self, count: u64) {
        // Both numbers are modulo 2¹⁶.
        let skip = |newest: Option<u16>| newest.map(|newest| newest.wrapping_add(count as u16));
        *self = Self { frame: skip(self.frame), picture: skip(self.picture) };
    }
}
