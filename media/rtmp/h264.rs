//! H.264 in FLV tags, as RTP payloads (RFC 6184, packetization mode 1).

use crate::{RtmpError, take, take_number};

/// Leaves room for the RTP header, SRTP and TURN in a datagram of 1,280 bytes.
pub(crate) const PAYLOAD_BYTES_MAX: usize = 1_150;
const TRUNCATED: RtmpError = RtmpError::Malformed("an H.264 picture is cut off");

// Types of NAL units.
const IDR: u8 = 5;
const SPS: u8 = 7;
const DELIMITER: u8 = 9;
const FILLER: u8 = 12;
const FRAGMENT: u8 = 28;

/// Time from the decoding of a picture to its display; not 0 in streams with B-frames. `None` if the tag has no picture.
///
/// # Errors
/// [`RtmpError::Unsupported`] for another codec.
pub fn display_delay_ms(tag: &[u8]) -> Result<Option<i32>, RtmpError> {
    match *tag {
        [0x17 | 0x27 | 0x37, 1, high, middle, low, ..] => Ok(Some(i32::from_be_bytes([high, middle, low, 0]) >> 8)),
        [first, ..] if first & 0x8f != 7 => Err(RtmpError::Unsupported("video other than H.264")),
        _ => Ok(None),
    }
}

/// Longest plausible time between the decoding of a picture and its display.
const DISPLAY_DELAY_MS_MAX: i32 = 5_000;

/// Sets an implausible delay of the display to 0. A decoder would fill that time with copies of a picture.
pub fn limit_display_delay(tag: &mut [u8]) {
    if display_delay_ms(tag).is_ok_and(|delay_ms| delay_ms.is_some_and(|ms| ms.abs() > DISPLAY_DELAY_MS_MAX)) {
        tag[2..5].fill(0);
    }
}

/// The first sequence parameter set in the tag with a stream's configuration.
#[must_use]
pub fn sequence_parameter_set(tag: &[u8]) -> Option<&[u8]> {
    take_unit(&mut tag.get(11..)?, 2)
}

/// Cuts the pictures of one stream into payloads.
#[derive(Debug, Default)]
pub struct Packetizer {
    parameter_sets: Vec<Vec<u8>>,
    length_bytes: usize,
}

impl Packetizer {
    /// The payloads of a tag. Each key frame gets the parameter sets, because viewers join at any time.
    ///
    /// # Errors
    /// [`RtmpError`] if the tag is damaged.
    pub fn payloads(&mut self, tag: &[u8]) -> Result<Vec<Vec<u8>>, RtmpError> {
        let mut rest = match tag {
            [_, 0, _, _, _, record @ ..] => return self.configure(record).map(|()| Vec::new()).ok_or(TRUNCATED),
            [_, 1, _, _, _, rest @ ..] if self.length_bytes > 0 => rest,
            _ => return Ok(Vec::new()),
        };

        let mut units = Vec::new();
        while !rest.is_empty() {
            let unit = take_unit(&mut rest, self.length_bytes).ok_or(TRUNCATED)?;
            units.extend(unit.first().filter(|header| !matches!(*header & 0x1f, DELIMITER | FILLER)).map(|_| unit));
        }

        let has = |kind| units.iter().any(|unit| unit[0] & 0x1f == kind);
        let sets =
            self.parameter_sets.iter().map(Vec::as_slice).take(if has(IDR) && !has(SPS) { usize::MAX } else { 0 });
        Ok(sets.chain(units.iter().copied()).flat_map(fragments).collect())
    }

    /// Reads an `AVCDecoderConfigurationRecord`.
    fn configure(&mut self, mut record: &[u8]) -> Option<()> {
        self.length_bytes = usize::from(take(&mut record, 5)?[4] & 3) + 1;
        self.parameter_sets.clear();
        for mask in [0x1f, 0xff] {
            for _ in 0..take_number(&mut record, 1)? & mask {
                self.parameter_sets.push(take_unit(&mut record, 2)?.to_vec());
            }
        }
        Some(())
    }
}

fn take_unit<'a>(bytes: &mut &'a [u8], length_bytes: usize) -> Option<&'a [u8]> {
    let length = take_number(bytes, length_bytes)?;
    take(bytes, length as usize)
}

fn fragments(unit: &[u8]) -> Vec<Vec<u8>> {
    let Some((header, body)) = unit.split_first() else { return Vec::new() };
    if unit.len() <= PAYLOAD_BYTES_MAX {
        return vec![unit.to_vec()];
    }

    let parts = body.chunks(PAYLOAD_BYTES_MAX - 2);
    let last = parts.len() - 1;
    let flags = |index| u8::from(index == 0) << 7 | u8::from(index == last) << 6;
    parts
        .enumerate()
        .map(|(index, part)| [&[header & 0xe0 | FRAGMENT, flags(index) | header & 0x1f], part].concat())
        .collect()
}
