//! VP8 (RFC 7741): a payload descriptor precedes each part of a frame.

use super::frame::FrameAssembly;
use crate::rtp::PayloadError;

pub(super) fn append(payload: &[u8], assembly: &mut FrameAssembly) -> Result<(), PayloadError> {
    let byte = |at: usize| payload.get(at).copied().ok_or(PayloadError::Truncated);
    let first = byte(0)?;
    let mut length = 1;
    if first & 0x80 != 0 {
        let flags = byte(1)?;
        length += 1;
        if flags & 0x80 != 0 {
            length += if byte(length)? & 0x80 == 0 { 1 } else { 2 };
        }
        length += usize::from(flags & 0x40 != 0) + usize::from(flags & 0x30 != 0);
    }

    let data = payload.get(length..).filter(|data| !data.is_empty()).ok_or(PayloadError::Truncated)?;
    let is_start = first & 0x10 != 0 && first & 0x07 == 0;
    if is_start {
        assembly.begin();
        // Inverse key frame flag in the frame header (§4.3).
        assembly.key = data[0] & 1 == 0;
    }

    if assembly.is_intact { assembly.append(data) } else { Ok(()) }
}
