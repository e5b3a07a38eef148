//! Matroska for a pipe: a header without sizes, then one cluster for each frame, so that the reader gets it at once.

use super::ebml::{append_id, append_long_size, element, unsigned};
use super::{ebml_header, id, tracks};
use crate::codec::Codec;
use crate::depacketize::VideoParameters;
use crate::layout::Canvas;
use crate::rotation::Rotation;

/// The size of an element that lasts until the pipe is closed.
const UNKNOWN_SIZE: u64 = (1 << 56) - 1;
/// Track of [`encoded_header`], and the video track of [`raw_header`].
pub const FIRST_TRACK: u8 = 1;
/// Audio track of [`raw_header`].
pub const SECOND_TRACK: u8 = 2;

/// The header for one encoded track. `parameters` come from the first key frame; audio has none.
#[must_use]
pub fn encoded_header(codec: Codec, parameters: Option<&VideoParameters>) -> Vec<u8> {
    header(&tracks(codec, parameters, Rotation::None))
}

/// The header for I420 pictures, and stereo audio with 48,000 little-endian samples of 16 bits per second.
#[must_use]
pub fn raw_header(canvas: Canvas, frame_rate: u32) -> Vec<u8> {
    let entry = |number: u8, codec: &str, settings: (u32, &[u8])| {
        let mut entry = Vec::new();
        // Number, uid and type: 1 is video, 2 is audio.
        [0xd7, 0x73c5, 0x83].into_iter().for_each(|id| unsigned(&mut entry, id, number.into()));
        element(&mut entry, 0x86, codec.as_bytes());
        element(&mut entry, settings.0, settings.1);
        entry
    };

    let (mut video, mut audio, mut entries, mut tracks) = Default::default();
    unsigned(&mut video, 0xb0, canvas.width().into());
    unsigned(&mut video, 0xba, canvas.height().into());
    element(&mut video, 0x2e_b524, b"I420");

    let mut video = entry(FIRST_TRACK, "V_UNCOMPRESSED", (0xe0, &video));
    unsigned(&mut video, 0x23_e383, 1_000_000_000 / u64::from(frame_rate));
    element(&mut entries, 0xae, &video);
    element(&mut audio, 0xb5, &48_000f64.to_be_bytes());
    unsigned(&mut audio, 0x9f, 2);
    unsigned(&mut audio, 0x6264, 16);
    element(&mut entries, 0xae, &entry(SECOND_TRACK, "A_PCM/INT/LIT", (0xe1, &audio)));
    element(&mut tracks, id::TRACKS, &entries);

    header(&tracks)
}

fn header(tracks: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut info = Vec::new();
    element(&mut out, id::EBML, &ebml_header(Codec::H264));
    append_id(&mut out, id::SEGMENT);
    append_long_size(&mut out, UNKNOWN_SIZE);
    unsigned(&mut info, 0x2a_d7b1, 1_000_000);
    element(&mut out, id::INFO, &info);
    out.extend_from_slice(tracks);
    out
}

/// The bytes that precede a frame of `length` bytes.
#[must_use]
pub fn frame_header(track: u8, time_ms: u64, is_key: bool, length: usize) -> Vec<u8> {
    let mut body = Vec::new();
    let mut out = Vec::new();
    unsigned(&mut body, 0xe7, time_ms);
    append_id(&mut body, id::SIMPLE_BLOCK);
    append_long_size(&mut body, length as u64 + 4);
    body.extend([0x80 | track, 0, 0, if is_key { 0x80 } else { 0 }]);
    append_id(&mut out, id::CLUSTER);
    append_long_size(&mut out, (body.len() + length) as u64);
    out.extend(body);

    out
}
