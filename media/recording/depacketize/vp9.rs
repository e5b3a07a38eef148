//! VP9 (RFC 9628): a payload descriptor precedes each part of a layer frame. The layer frames of a picture become one superframe.

use super::frame::FrameAssembly;
use crate::rtp::PayloadError;

/// Most layer frames of a superframe, and most spatial layers.
const LAYERS_MAX: usize = 8;

struct Descriptor {
    length: usize,
    is_predicted: bool,
    begins: bool,
    ends: bool,
    spatial: u8,
}

pub(super) fn append(payload: &[u8], assembly: &mut FrameAssembly) -> Result<(), PayloadError> {
    let descriptor = read(payload)?;
    let data = payload.get(descriptor.length..).filter(|data| !data.is_empty()).ok_or(PayloadError::Truncated)?;

    // A picture can lack lower layers that no frame refers to, so it may start with a higher layer.
    if !assembly.is_intact && descriptor.begins && (descriptor.spatial == 0 || assembly.at_frame_start) {
        assembly.begin();
        assembly.key = !descriptor.is_predicted;
    }

    if !assembly.is_intact {
        return Ok(());
    }

    assembly.append(data)?;
    if descriptor.ends {
        if assembly.layer_ends.len() == LAYERS_MAX {
            return Err(PayloadError::Malformed("more than 8 VP9 layers"));
        }
        assembly.layer_ends.push(assembly.data.len());
    }

    Ok(())
}

fn read(payload: &[u8]) -> Result<Descriptor, PayloadError> {
    let byte = |at: usize| payload.get(at).copied().ok_or(PayloadError::Truncated);
    let first = byte(0)?;
    let [has_picture, is_predicted, has_layers, is_flexible, begins, ends, has_structure] =
        [0x80, 0x40, 0x20, 0x10, 0x08, 0x04, 0x02].map(|bit| first & bit != 0);

    let mut length = 1;
    if has_picture {
        length += if byte(length)? & 0x80 == 0 { 1 } else { 2 };
    }

    let mut spatial = 0;
    if has_layers {
        spatial = byte(length)? >> 1 & 7;
        length += if is_flexible { 1 } else { 2 };
    }

    if is_flexible && is_predicted {
        // One to three reference bytes; the lowest bit announces another one.
        let mut references = 1;
        while byte(length)? & 1 != 0 && references < 3 {
            length += 1;
            references += 1;
        }
        length += 1;
    }

    if has_structure {
        length += structure_length(payload.get(length..).unwrap_or_default())?;
    }
    Ok(Descriptor { length, is_predicted, begins, ends, spatial })
}

/// Length of a scalability structure in bytes (§4.2.1).
fn structure_length(bytes: &[u8]) -> Result<usize, PayloadError> {
    let byte = |at: usize| bytes.get(at).copied().ok_or(PayloadError::Truncated);
    let first = byte(0)?;
    let mut length = 1;
    if first & 0x10 != 0 {
        length += 4 * (usize::from(first >> 5) + 1);
    }

    if first & 0x08 != 0 {
        let pictures = byte(length)?;
        length += 1;
        for _ in 0..pictures {
            length += 1 + usize::from(byte(length)? >> 2 & 3);
        }
    }

    Ok(length)
}

/// Appends the superframe index by which decoders split a picture of several layers (VP9 bitstream specification, annex B).
pub(super) fn append_index(assembly: &mut FrameAssembly) {
    if assembly.layer_ends.len() < 2 {
        return;
    }

    let marker = 0xc0 | 3 << 3 | (assembly.layer_ends.len() - 1) as u8;
    let mut begin = 0;
    assembly.data.push(marker);

    for end in std::mem::take(&mut assembly.layer_ends) {
        assembly.data.extend_from_slice(&((end - begin) as u32).to_le_bytes());
        begin = end;
    }
    assembly.data.push(marker);
}
