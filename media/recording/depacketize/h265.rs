//! H.265 (RFC 7798, without decoding order numbers): single NAL units, aggregation packets and fragmentation units.

use super::frame::FrameAssembly;
use crate::rtp::PayloadError;

/// Types of the NAL units with which decoding can start.
const RANDOM_ACCESS: std::ops::RangeInclusive<u8> = 16..=21;
pub(super) const VIDEO_PARAMETERS: u8 = 32;
const DELIMITER: u8 = 35;
const AGGREGATION: u8 = 48;
const FRAGMENT: u8 = 49;

pub(super) fn unit_type(unit: &[u8]) -> u8 {
    unit.first().map_or(0, |header| header >> 1 & 0x3f)
}

pub(super) fn append(payload: &[u8], assembly: &mut FrameAssembly) -> Result<(), PayloadError> {
    let (&[first, second], body) = payload.split_first_chunk().ok_or(PayloadError::Truncated)?;
    let first_unit = if unit_type(payload) == AGGREGATION { body.get(2..).unwrap_or(payload) } else { payload };
    if !assembly.is_intact && (assembly.at_frame_start || matches!(unit_type(first_unit), VIDEO_PARAMETERS | DELIMITER))
    {
        assembly.begin();
    }

    let is_key = |unit: &[u8]| RANDOM_ACCESS.contains(&unit_type(unit));
    match unit_type(payload) {
        _ if !assembly.is_intact => Ok(()),
        ..AGGREGATION => assembly.append_unit(payload, is_key),
        AGGREGATION => assembly.append_units(body, is_key),
        FRAGMENT => {
            let &fragment = body.first().ok_or(PayloadError::Truncated)?;
            assembly.append_fragment(&[first & 0x81 | (fragment & 0x3f) << 1, second], body, is_key)
        }
        _ => Err(PayloadError::Malformed("H.265 NAL unit type that WebRTC does not use")),
    }
}
