//! Frames, complete and incomplete. Each codec's payloads are appended to an incomplete frame.

use crate::rtp::PayloadError;

/// Longest frame in bytes, enough for the largest key frames of 4K video. Longer frames are dropped.
pub const FRAME_BYTES_MAX: usize = 8 << 20;

/// A complete frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// Extended RTP timestamp in ticks of the codec's clock rate.
    pub timestamp: i64,
    /// Whether decoding can start with this frame; always true for audio.
    pub key: bool,
    /// Frame data: VP8 and VP9 unchanged, H.264 with four-byte NAL unit lengths, AV1 as OBUs with sizes, or one Opus packet.
    pub data: Vec<u8>,
}

/// An incomplete frame.
#[derive(Clone, Debug, Default)]
pub(super) struct FrameAssembly {
    /// Whether the frame's first packet and all packets since have arrived.
    pub(super) is_intact: bool,
    /// Whether the next packet is certainly the first of its frame: its timestamp is new, and no packet is missing before it.
    pub(super) at_frame_start: bool,
    pub(super) key: bool,
    pub(super) data: Vec<u8>,
    /// Offset in `data` of a NAL unit or OBU whose last fragment has not arrived.
    pub(super) open_unit: Option<usize>,
    /// End offsets in `data` of the layer frames of a VP9 superframe.
    pub(super) layer_ends: Vec<usize>,
}

impl FrameAssembly {
    pub(super) fn begin(&mut self) {
        let data = std::mem::take(&mut self.data);
        *self = Self { is_intact: true, data, ..Self::default() };
        self.data.clear();
    }

    pub(super) fn append(&mut self, bytes: &[u8]) -> Result<(), PayloadError> {
        if self.data.len() + bytes.len() > FRAME_BYTES_MAX {
            return Err(PayloadError::TooLong(FRAME_BYTES_MAX));
        }
        self.data.extend_from_slice(bytes);
        Ok(())
    }

    pub(super) fn finish(&mut self, timestamp: i64) -> Option<Frame> {
        let is_intact = std::mem::take(&mut self.is_intact) && self.open_unit.is_none() && !self.data.is_empty();
        is_intact.then(|| Frame { timestamp, key: self.key, data: std::mem::take(&mut self.data) })
    }
}
