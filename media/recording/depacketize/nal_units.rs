//! NAL units, as H.264 and H.265 have them. In a frame, each follows its length in four bytes.

use super::frame::FrameAssembly;
use crate::rtp::PayloadError;

/// Whether decoding can start with a unit.
type IsKey = fn(&[u8]) -> bool;

impl FrameAssembly {
    pub(super) fn append_unit(&mut self, unit: &[u8], is_key: IsKey) -> Result<(), PayloadError> {
        if self.open_unit.is_some() {
            return Err(PayloadError::Malformed("NAL unit without its last fragment"));
        }
        unit.first().ok_or(PayloadError::Truncated)?;
        self.key |= is_key(unit);
        self.append(&(unit.len() as u32).to_be_bytes())?;
        self.append(unit)
    }

    /// Appends the body of an aggregation packet.
    pub(super) fn append_units(&mut self, mut rest: &[u8], is_key: IsKey) -> Result<(), PayloadError> {
        while !rest.is_empty() {
            let (length, units) = rest.split_first_chunk::<2>().ok_or(PayloadError::Truncated)?;
            let (unit, units) =
                units.split_at_checked(u16::from_be_bytes(*length).into()).ok_or(PayloadError::Truncated)?;
            self.append_unit(unit, is_key)?;
            rest = units;
        }
        Ok(())
    }

    /// Appends the body of a fragmentation unit. `header` is that of the whole unit.
    pub(super) fn append_fragment(&mut self, header: &[u8], body: &[u8], is_key: IsKey) -> Result<(), PayloadError> {
        let (&flags, data) = body.split_first().ok_or(PayloadError::Truncated)?;
        if flags & 0x80 != 0 {
            let begin = self.data.len();
            self.append_unit(header, is_key)?;
            self.open_unit = Some(begin);
        }

        let begin = self.open_unit.ok_or(PayloadError::Malformed("fragment of a NAL unit without the first one"))?;
        self.append(data)?;
        if flags & 0x40 != 0 {
            let length = (self.data.len() - begin - 4) as u32;
            self.data[begin..begin + 4].copy_from_slice(&length.to_be_bytes());
            self.open_unit = None;
        }

        Ok(())
    }
}

/// The first unit of a frame that is wanted.
pub(super) fn find_unit(mut frame: &[u8], is_wanted: impl Fn(&[u8]) -> bool) -> Result<&[u8], PayloadError> {
    while let Some((length, units)) = frame.split_first_chunk::<4>() {
        let (unit, rest) =
            units.split_at_checked(u32::from_be_bytes(*length) as usize).ok_or(PayloadError::Truncated)?;
        if is_wanted(unit) {
            return Ok(unit);
        }
        frame = rest;
    }
    Err(PayloadError::Malformed("key frame has no parameter sets"))
}

/// A unit without its emulation prevention bytes: 00 00 03 encodes 00 00.
pub(super) fn unescaped(unit: &[u8]) -> Vec<u8> {
    (0..unit.len()).filter(|at| !unit[..=*at].ends_with(&[0, 0, 3])).map(|at| unit[at]).collect()
}
