//! H.264 (RFC 6184, packetization mode 1): single NAL units, aggregation packets (STAP-A) and fragmentation units (FU-A).

use super::frame::FrameAssembly;
use crate::rtp::PayloadError;

const IDR: u8 = 5;
const SEQUENCE_PARAMETERS: u8 = 7;
const DELIMITER: u8 = 9;
const STAP_A: u8 = 24;
const FU_A: u8 = 28;

pub(super) fn append(payload: &[u8], assembly: &mut FrameAssembly) -> Result<(), PayloadError> {
    let &first = payload.first().ok_or(PayloadError::Truncated)?;
    // No field marks the first packet of a frame, but a delimiter or parameter set always starts one.
    let first_unit = if first & 0x1f == STAP_A { payload.get(3).copied().unwrap_or(first) } else { first };
    if !assembly.is_intact && (assembly.at_frame_start || matches!(first_unit & 0x1f, SEQUENCE_PARAMETERS | DELIMITER))
    {
        assembly.begin();
    }

    if !assembly.is_intact {
        return Ok(());
    }

    let is_key = |unit: &[u8]| unit.first().is_some_and(|header| header & 0x1f == IDR);
    match first & 0x1f {
        1..STAP_A => assembly.append_unit(payload, is_key),
        STAP_A => assembly.append_units(&payload[1..], is_key),
        FU_A => {
            let &fragment = payload.get(1).ok_or(PayloadError::Truncated)?;
            assembly.append_fragment(&[first & 0xe0 | fragment & 0x1f], &payload[1..], is_key)
        }
        _ => Err(PayloadError::Malformed("H.264 NAL unit type that WebRTC does not use")),
    }
}
