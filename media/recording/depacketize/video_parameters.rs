//! Parameters of a video track that containers store, parsed from a key frame: picture size and decoder configuration.

use super::av1::leb128;
use super::bit_reader::BitReader;
use super::h265::{VIDEO_PARAMETERS, unit_type};
use super::nal_units::{find_unit, unescaped};
use crate::codec::Codec;
use crate::rtp::PayloadError;

/// Picture size and decoder configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VideoParameters {
    /// Width in pixels.
    pub width: u32,
    /// Height in pixels.
    pub height: u32,
    /// Matroska's `CodecPrivate` element: `avcC` for H.264, `hvcC` for H.265, `av1C` for AV1, otherwise empty.
    pub codec_private: Vec<u8>,
}

/// Parses a key frame that [`super::Depacketizer`] returned.
///
/// # Errors
/// When the frame is not a key frame, or uses features that WebRTC does not.
pub fn video_parameters(codec: Codec, frame: &[u8]) -> Result<VideoParameters, PayloadError> {
    match codec {
        Codec::Vp8 => vp8(frame),
        Codec::Vp9 => vp9(frame),
        Codec::H264 => h264(frame),
        Codec::Av1 => av1(frame),
        Codec::H265 => h265(frame),
        Codec::Opus | Codec::Red | Codec::Pcmu | Codec::Pcma => {
            Err(PayloadError::Malformed("audio has no video parameters"))
        }
    }
}

/// Frame header of VP8 (RFC 6386 §9.1).
fn vp8(frame: &[u8]) -> Result<VideoParameters, PayloadError> {
    let header: &[u8; 10] = frame.first_chunk().ok_or(PayloadError::Truncated)?;
    if header[0] & 1 != 0 || header[3..6] != [0x9d, 0x01, 0x2a] {
        return Err(PayloadError::Malformed("VP8 key frame has no start code"));
    }
    let size = |at: usize| u32::from(u16::from_le_bytes([header[at], header[at + 1]]) & 0x3fff);
    Ok(VideoParameters { width: size(6), height: size(8), codec_private: Vec::new() })
}

/// Uncompressed header of VP9 (VP9 bitstream specification §6.2).
fn vp9(frame: &[u8]) -> Result<VideoParameters, PayloadError> {
    const SRGB: u32 = 7;

    let mut reader = BitReader::new(frame);
    let marker = reader.read(2)?;
    let profile = reader.read(1)? | reader.read(1)? << 1;
    let reserved = profile == 3 && reader.flag()?;
    let shows_existing = reader.flag()?;
    let is_inter = reader.flag()?;

    reader.read(2)?;
    if marker != 2 || reserved || shows_existing || is_inter || reader.read(24)? != 0x49_83_42 {
        return Err(PayloadError::Malformed("VP9 key frame has no start code"));
    }

    if profile >= 2 {
        reader.read(1)?;
    }

    if reader.read(3)? != SRGB {
        reader.read(if profile & 1 == 1 { 4 } else { 1 })?;
    } else if profile & 1 == 1 {
        reader.read(1)?;
    }

    Ok(VideoParameters { width: reader.read(16)? + 1, height: reader.read(16)? + 1, codec_private: Vec::new() })
}

/// H.264 sequence and picture parameter sets, from which `avcC` is built (ISO/IEC 14496-15 §5.3.3).
fn h264(frame: &[u8]) -> Result<VideoParameters, PayloadError> {
    let of_type = |wanted| find_unit(frame, |unit| unit.first().is_some_and(|header| header & 0x1f == wanted));
    let sequence = of_type(7)?;
    let picture = of_type(8)?;
    let &[_, profile, constraints, level, ..] = sequence else { return Err(PayloadError::Truncated) };

    let (width, height) = h264_size(sequence)?;
    let mut codec_private = vec![1, profile, constraints, level, 0xff, 0xe1];
    for (count, unit) in [(None, sequence), (Some(1), picture)] {
        codec_private.extend(count);
        codec_private.extend_from_slice(&u16::try_from(unit.len()).map_err(|_| PayloadError::Truncated)?.to_be_bytes());
        codec_private.extend_from_slice(unit);
    }

    Ok(VideoParameters { width, height, codec_private })
}

/// Width and height in a sequence parameter set (ITU-T H.264 §7.3.2.1.1).
///
/// # Errors
/// When it is cut off or damaged.
pub fn h264_size(sequence: &[u8]) -> Result<(u32, u32), PayloadError> {
    let plain = unescaped(sequence);
    let profile = plain.get(1).copied().unwrap_or_default();
    let mut reader = BitReader::new(plain.get(4..).ok_or(PayloadError::Truncated)?);
    reader.exp_golomb()?;

    let mut chroma = 1;
    if matches!(profile, 100 | 110 | 122 | 244 | 44 | 83 | 86 | 118 | 128) {
        chroma = reader.exp_golomb()?;
        if chroma == 3 {
            reader.read(1)?;
        }

        reader.exp_golomb()?;
        reader.exp_golomb()?;
        reader.read(1)?;
        if reader.flag()? {
            skip_scaling_lists(&mut reader, if chroma == 3 { 12 } else { 8 })?;
        }
    }

    reader.exp_golomb()?;
    match reader.exp_golomb()? {
        0 => {
            reader.exp_golomb()?;
        }
        1 => {
            reader.read(1)?;
            reader.exp_golomb()?;
            reader.exp_golomb()?;
            for _ in 0..reader.exp_golomb()? {
                reader.exp_golomb()?;
            }
        }
        _ => {}
    }

    reader.exp_golomb()?;
    reader.read(1)?;
    let columns = reader.exp_golomb()? + 1;
    let rows = reader.exp_golomb()? + 1;

    let fields = if reader.flag()? { 1 } else { 2 };
    if fields == 2 {
        reader.read(1)?;
    }

    reader.read(1)?;
    let mut crop = [0; 4];
    if reader.flag()? {
        for side in &mut crop {
            *side = reader.exp_golomb()?;
        }
    }

    let (unit_x, unit_y) = (if matches!(chroma, 1 | 2) { 2 } else { 1 }, if chroma == 1 { 2 } else { 1 } * fields);
    let width = (16 * columns).checked_sub(unit_x * (crop[0] + crop[1]));
    let height = (16 * rows * fields).checked_sub(unit_y * (crop[2] + crop[3]));
    width.zip(height).ok_or(PayloadError::Malformed("H.264 cropping exceeds the picture"))
}

/// Browsers send no scaling lists (ITU-T H.264 §7.3.2.1.1.1), but hardware encoders do.
fn skip_scaling_lists(reader: &mut BitReader<'_>, count: usize) -> Result<(), PayloadError> {
    for list in 0..count {
        let mut scale = 8_u8;
        let mut left = if reader.flag()? { if list < 6 { 16 } else { 64 } } else { 0 };
        while left > 0 && scale != 0 {
            let code = reader.exp_golomb()?;
            let step = code.div_ceil(2) as u8;
            scale = if code % 2 == 1 { scale.wrapping_add(step) } else { scale.wrapping_sub(step) };
            left -= 1;
        }
    }

    Ok(())
}

/// H.265 parameter sets (ITU-T H.265 §7.3.2.2), from which `hvcC` is built (ISO/IEC 14496-15 §8.3.3).
fn h265(frame: &[u8]) -> Result<VideoParameters, PayloadError> {
    let sets = [0, 1, 2].map(|offset| find_unit(frame, |unit| unit_type(unit) == VIDEO_PARAMETERS + offset));
    let plain = unescaped(sets[1]?);
    let ([_, _, layers, profile @ ..], rest) = plain.split_first_chunk::<15>().ok_or(PayloadError::Truncated)?;
    let mut reader = BitReader::new(rest);
    let sub_layers = layers >> 1 & 7;
    let present = if sub_layers > 0 { reader.read(16)? } else { 0 };

    // Each sub-layer may have a profile of eleven bytes, and a level of one.
    for _ in 0..(present & 0xaaaa).count_ones() * 11 + (present & 0x5555).count_ones() {
        reader.read(8)?;
    }

    let _id = reader.exp_golomb()?;
    let chroma = reader.exp_golomb()?;
    reader.read(u32::from(chroma == 3))?;

    let mut size = [reader.exp_golomb()?, reader.exp_golomb()?];
    if reader.flag()? {
        for (length, is_subsampled) in size.iter_mut().zip([matches!(chroma, 1 | 2), chroma == 1]) {
            *length = length.saturating_sub((reader.exp_golomb()? + reader.exp_golomb()?) << u32::from(is_subsampled));
        }
    }

    let [luma_depth, chroma_depth] =
        [reader.exp_golomb()?, reader.exp_golomb()?].map(|extra_bits| 0xf8 | extra_bits as u8);
    let format = [0xf0, 0, 0xfc, 0xfc | chroma as u8, luma_depth, chroma_depth, 0, 0, 3, 3];

    let mut codec_private = [&[1], &profile[..], &format].concat();
    for unit in sets {
        let unit = unit?;
        codec_private.extend([unit_type(unit), 0, 1]);
        codec_private.extend(u16::try_from(unit.len()).map_err(|_| PayloadError::Truncated)?.to_be_bytes());
        codec_private.extend(unit);
    }

    Ok(VideoParameters { width: size[0], height: size[1], codec_private })
}

/// AV1 sequence header, from which `av1C` is built (AV1 bitstream specification §5.5.1, AV1 in ISO-BMFF §2.3).
fn av1(frame: &[u8]) -> Result<VideoParameters, PayloadError> {
    let mut rest = frame;
    while let Some((&header, after)) = rest.split_first() {
        let mut body = after.get(usize::from(header & 4 != 0)..).ok_or(PayloadError::Truncated)?;
        let length = leb128(&mut body)?;
        let (payload, next) = body.split_at_checked(length).ok_or(PayloadError::Truncated)?;
        if header >> 3 & 0x0f == 1 {
            let (width, height, profile, level) = av1_sequence(payload)?;
            // WebRTC sends only the main profile with 8 bits and 4:2:0.
            let mut codec_private = vec![0x81, (profile << 5 | level) as u8, 0x0c, 0];
            codec_private.extend_from_slice(&rest[..rest.len() - next.len()]);
            return Ok(VideoParameters { width, height, codec_private });
        }

        rest = next;
    }

    Err(PayloadError::Malformed("AV1 key frame has no sequence header"))
}

/// Width, height, profile and level in a sequence header.
fn av1_sequence(payload: &[u8]) -> Result<(u32, u32, u32, u32), PayloadError> {
    let mut reader = BitReader::new(payload);
    let profile = reader.read(3)?;
    reader.read(1)?;

    let is_reduced = reader.flag()?;
    let mut level = 0;
    if is_reduced {
        level = reader.read(5)?;
    } else {
        if reader.flag()? {
            return Err(PayloadError::Malformed("AV1 timing information, which WebRTC does not use"));
        }

        let has_delay = reader.flag()?;
        for point in 0..=reader.read(5)? {
            reader.read(12)?;
            let own = reader.read(5)?;
            if own > 7 {
                reader.read(1)?;
            }
            if has_delay && reader.flag()? {
                reader.read(4)?;
            }
            if point == 0 {
                level = own;
            }
        }
    }

    let width_bits = reader.read(4)? + 1;
    let height_bits = reader.read(4)? + 1;
    Ok((reader.read(width_bits)? + 1, reader.read(height_bits)? + 1, profile, level))
}
