//! RTP payloads of VP8 with three temporal layers (RFC 7741), as libwebrtc sends them with simulcast.

use super::media_file::Frame;

/// Longest part of a frame in one packet, bytes: with all headers, packets stay below libwebrtc's 1,200 bytes.
const PART_BYTES: usize = 1_120;
/// Temporal layers of four consecutive frames, as `tests/quality/prepared_media.py` encodes them.
const TEMPORAL_LAYERS: [u8; 4] = [0, 2, 1, 2];
/// Frames of this pattern that refer only to the lowest layer, so that a receiver can add their layer here.
const IS_SYNC: [bool; 4] = [false, true, true, false];

/// Counters of one VP8 stream.
#[derive(Debug, Default)]
pub(super) struct Vp8Packetizer {
    picture_id: u16,
    /// `TL0PICIDX`: frames of the lowest temporal layer.
    base_frames: u8,
    since_key_frame: usize,
}

impl Vp8Packetizer {
    /// Splits a frame into RTP payloads.
    pub(super) fn payloads(&mut self, frame: &Frame) -> Vec<Vec<u8>> {
        self.since_key_frame = if frame.is_key { 0 } else { self.since_key_frame + 1 };
        self.picture_id = (self.picture_id + 1) & 0x7fff;
        let step = self.since_key_frame % TEMPORAL_LAYERS.len();
        let layer = TEMPORAL_LAYERS[step];
        if layer == 0 {
            self.base_frames = self.base_frames.wrapping_add(1);
        }

        let is_sync = frame.is_key || IS_SYNC[step];
        let picture_id = (0x8000 | self.picture_id).to_be_bytes();

        // Parts of equal size, as in libwebrtc: a short last packet would distort bandwidth estimation.
        let count = frame.bytes.len().div_ceil(PART_BYTES);
        let parts = frame.bytes.chunks(frame.bytes.len().div_ceil(count));
        let payload = |(index, part): (usize, &[u8])| {
            let is_first = u8::from(index == 0) << 4;
            let is_unreferenced = u8::from(layer == 2) << 5;
            let mut payload = vec![
                0x80 | is_unreferenced | is_first,
                0xe0, // picture id, TL0PICIDX and temporal layer follow
                picture_id[0],
                picture_id[1],
                self.base_frames,
                layer << 6 | u8::from(is_sync) << 5,
            ];
            payload.extend_from_slice(part);

            payload
        };
        parts.enumerate().map(payload).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_split_into_equal_payloads_with_one_descriptor_each() {
        let mut packetizer = Vp8Packetizer::default();
        let payloads = packetizer.payloads(&Frame { bytes: vec![0x10; 2_400], is_key: true });
        assert_eq!(payloads.iter().map(Vec::len).collect::<Vec<_>>(), [806; 3]);
        assert_eq!(payloads[0][..7], [0x90, 0xe0, 0x80, 1, 1, 0x20, 0x10]);
        assert_eq!(payloads[2][..6], [0x80, 0xe0, 0x80, 1, 1, 0x20]);
    }

    #[test]
    fn temporal_layers_start_again_at_each_key_frame() {
        let mut packetizer = Vp8Packetizer::default();
        let mut layers = Vec::new();
        for is_key in [true, false, false, false, false, false, true, false] {
            layers.push(packetizer.payloads(&Frame { bytes: vec![1], is_key })[0][5] >> 6);
        }
        assert_eq!(layers, [0, 2, 1, 2, 0, 2, 0, 2]);
        assert_eq!((packetizer.picture_id, packetizer.base_frames), (8, 3));
    }
}
